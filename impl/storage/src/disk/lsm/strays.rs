//! What a person or another program has left among the tables. The crate would take it for damage.

use std::path::Path;
use std::{fs, io};

/// Moves everything that is not named like a table into the folder `strays`.
pub(super) fn set_aside(dir: &Path) -> io::Result<()> {
    let Ok(entries) = fs::read_dir(dir.join("tables")) else {
        return Ok(());
    };
    for entry in entries {
        let entry = entry?;
        let (name, path) = (entry.file_name(), entry.path());
        let number = name.to_str().and_then(|name| name.parse::<u64>().ok());
        if number.is_some_and(|number| *name == *number.to_string()) && !path.is_dir() {
            continue;
        }
        let strays = dir.join("strays");
        fs::create_dir_all(&strays)?;
        let mut aside = strays.join(name);
        while aside.symlink_metadata().is_ok() {
            aside.as_mut_os_string().push("~");
        }
        fs::rename(&path, &aside)?;
        tracing::warn!(
            "{} is no table of the store: it is now {}",
            path.display(),
            aside.display()
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_no_table_is_kept_aside_and_replaces_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let path = |name: &str| dir.path().join(name);
        let files = [
            ("tables/7", "tables/7"),
            ("tables/07", "strays/07"),
            ("tables/8/9", "strays/8/9"),
            ("strays/notes", "strays/notes"),
            ("tables/notes", "strays/notes~"),
        ];
        for (before, _) in files {
            fs::create_dir_all(path(before).parent().unwrap()).unwrap();
            fs::write(path(before), before).unwrap();
        }
        set_aside(dir.path()).unwrap();
        for (before, after) in files {
            assert_eq!(fs::read_to_string(path(after)).unwrap(), before);
        }
    }
}
