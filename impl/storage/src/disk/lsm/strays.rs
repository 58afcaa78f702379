//! What a person or another program has left among the tables. The crate would take it for damage.

use std::path::Path;
use std::{fs, io};

/// Moves everything that is not named like a table into the folder `strays`. If it was a table, that one is then missed.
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
