//! Shortens a path that shows a fault (Zeller and Hildebrandt, *Simplifying and Isolating Failure-Inducing Input*, 2002).

/// Leaves out pieces of `steps` for as long as the rest shows the fault: large pieces first, and at last single steps, until none
/// can go. `shows` gets the rest, and returns those of its steps that lead to the fault.
pub fn fewer_steps<S: Clone>(mut steps: Vec<S>, mut shows: impl FnMut(Vec<S>) -> Option<Vec<S>>) -> Vec<S> {
    let mut piece = steps.len() / 2;
    while piece > 0 {
        let (mut from, mut has_shrunk) = (0, false);
        while from < steps.len() {
            let rest = steps[..from].iter().chain(steps.iter().skip(from + piece));
            match shows(rest.cloned().collect()) {
                Some(shorter) => (steps, has_shrunk) = (shorter, true),
                None => from += piece,
            }
        }
        piece = if piece == 1 && has_shrunk { 1 } else { piece / 2 };
    }
    steps
}
