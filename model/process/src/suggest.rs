//! The error for a mistyped name.

/// If no name is similar, the error lists all known names, provided that there are at most this many.
const LISTED_MAX: usize = 16;

/// A name is cut after this many letters, because comparing it takes time for each letter and known name.
const LETTERS_MAX: usize = 200;

/// The error for an unknown `name`, with the `known` name that the user may have meant. `what` is the kind of
/// name, and `listed_by` is the command that lists them all.
pub fn unknown(what: &str, name: &str, known: &[&str], listed_by: &str) -> String {
    unknown_with(what, name, known, &format!("{listed_by} lists them"))
}

/// As [`unknown`], but the text `all` says where the user finds every name.
pub fn unknown_with(what: &str, name: &str, known: &[&str], all: &str) -> String {
    let name = String::from_iter(name.chars().take(LETTERS_MAX));
    let typed = name.to_lowercase();
    let likeness = |known: &str| {
        let least = if typed.len() > 3 && known.contains(&typed) {
            0.8
        } else {
            0.0
        };
        strsim::normalized_damerau_levenshtein(&typed, &known.to_lowercase()).max(least)
    };
    let alike = known.iter().map(|known| (likeness(known), known));
    let nearest = alike.max_by(|one, other| one.0.total_cmp(&other.0));
    let hint = match nearest {
        Some((0.5.., nearest)) => format!("did you mean {nearest:?}? {all}"),
        _ if known.len() <= LISTED_MAX => format!("there are: {}", known.join(", ")),
        _ => all.to_owned(),
    };
    format!("unknown {what} {name:?}; {hint}")
}
