//! Implements the store's file operations on the disk of [`Files::run`].

use super::*;

fn read_disk<T>(ask: impl FnOnce(&Files) -> T) -> T {
    HISTORY.with_borrow(|history| ask(history.last().expect("`Files::run` is under way")))
}

fn change_disk<T>(operation: impl FnOnce(&mut Files) -> io::Result<T>) -> io::Result<T> {
    let mut next = read_disk(Files::clone);
    let done = operation(&mut next)?;
    HISTORY.with_borrow_mut(|history| history.push(next));
    Ok(done)
}

pub(super) struct BranchingPlatform;

impl Disk for BranchingPlatform {
    fn open(&self, path: &Path, mode: Mode) -> io::Result<Box<dyn disk::File>> {
        let number = match mode {
            Mode::Read | Mode::Write => read_disk(|files| files.find(path))?,
            Mode::CreateNew => change_disk(|files| files.create(path, false))?,
            Mode::Create => change_disk(|files| {
                let number = files.find(path).or_else(|_| files.create(path, false))?;
                files.visible_inode(number).content = Content::default();
                Ok(number)
            })?,
        };
        Ok(Box::new(File { number, position: 0 }))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        read_disk(|files| Ok(files.inodes[files.find(path)?][VISIBLE].content.bytes.to_vec()))
    }

    fn write(&self, path: &Path, content: &[u8]) -> io::Result<()> {
        self.open(path, Mode::Create)?.write_all(content)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        Ok(read_disk(|files| files.find(path).is_ok()))
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        self.open(path, Mode::Read)?.metadata()
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        change_disk(|files| files.unlink(from).and_then(|number| files.link(to, number)))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        change_disk(|files| files.unlink(path).map(drop))
    }

    fn remove_dir(&self, path: &Path) -> io::Result<()> {
        if !self.list(path)?.is_empty() {
            return Err(ErrorKind::DirectoryNotEmpty.into());
        }
        self.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.list(path)?
            .iter()
            .try_for_each(|entry| self.remove_dir_all(entry))?;
        self.remove_file(path)
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let entries = read_disk(|files| {
            files
                .find(dir)
                .map(|dir| Arc::clone(&files.inodes[dir][VISIBLE].entries))
        })?;
        Ok(entries.keys().map(|name| dir.join(name)).collect())
    }

    fn create_private_directory(&self, path: &Path) -> io::Result<()> {
        change_disk(|files| files.create(path, true).map(drop))
    }

    fn sync(&self, path: &Path) -> io::Result<()> {
        self.open(path, Mode::Read)?.sync_all()
    }

    /// Always succeeds, because only one process runs at a time.
    fn lock(&self, _: &Path) -> io::Result<Option<Lock>> {
        Ok(Some(Box::new(())))
    }

    fn free_bytes(&self, _: &Path) -> io::Result<u64> {
        Ok(u64::MAX)
    }

    /// Preallocates nothing, because a simulated file grows on demand.
    fn preallocated(&self, _: u64) -> u64 {
        0
    }

    fn open_tree(&self, dir: &Path) -> io::Result<Box<dyn Tree>> {
        let path = dir.join("tables");
        if !self.exists(&path)? {
            disk::directory::create(dir)?;
            self.open(&path, Mode::CreateNew)?;
            self.sync(dir)?;
        }
        let number = read_disk(|files| files.find(&path))?;
        let rows = read_disk(|files| files.inodes[number][VISIBLE].content.rows.clone());
        let tree = MemoryTree(Arc::new(Mutex::new(rows)));
        Ok(Box::new(Tables { number, tree }))
    }

    fn check_tree(&self, dir: &Path, _: disk::Depth) -> io::Result<()> {
        MemoryTree::check(dir)
    }
}

#[derive(Debug)]
struct File {
    number: usize,
    position: usize,
}

impl disk::File for File {
    fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        let range = offset as usize..offset as usize + bytes.len();
        change_disk(|files| {
            let content = &mut files.visible_inode(self.number).content;
            let mut all = content.bytes.to_vec();
            all.resize(all.len().max(range.end), 0);
            all[range].copy_from_slice(bytes);
            *content = Content::of(all, MemoryVersion::default());
            Ok(())
        })
    }

    fn sync_all(&self) -> io::Result<()> {
        change_disk(|files| {
            files.sync(self.number);
            Ok(())
        })
    }

    fn sync_data(&self) -> io::Result<()> {
        self.sync_all()
    }

    fn metadata(&self) -> io::Result<Metadata> {
        read_disk(|files| {
            let inode = &files.inodes[self.number][VISIBLE];
            let born = (files.birth_times != BirthTimes::Unknown).then_some(inode.born);
            let seconds = |born| if inode.has_lost_birth { 0 } else { born };
            Ok(Metadata {
                is_dir: inode.is_dir,
                bytes: inode.content.bytes.len() as u64,
                inode: born.unwrap_or(1),
                device: 1,
                links: 1,
                file_system: None,
                created: born.map(|born| UNIX_EPOCH + Duration::from_secs(seconds(born))),
            })
        })
    }

    fn bypass_page_cache(&self, _: u64) -> bool {
        false
    }
}

impl Read for File {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let bytes = read_disk(|files| Arc::clone(&files.inodes[self.number][VISIBLE].content.bytes));
        let count = (&bytes[self.position..]).read(buffer)?;
        self.position += count;
        Ok(count)
    }
}

impl Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        disk::File::write_all_at(self, bytes, self.position as u64)?;
        self.position += bytes.len();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The tables of the storage engine. They are the content of one file, and each write is atomic and durable.
struct Tables {
    number: usize,
    tree: MemoryTree,
}

impl Tree for Tables {
    fn version(&self) -> Arc<dyn Version> {
        self.tree.version()
    }

    fn write(&self, rows: &mut dyn Iterator<Item = tree::Write>) -> io::Result<()> {
        self.tree.write(rows)?;
        let rows = self.tree.0.lock().clone();
        let checksum = rows.checksum();
        change_disk(|files| {
            files.visible_inode(self.number).content = Content::of(checksum.to_le_bytes().into(), rows);
            files.sync(self.number);
            Ok(())
        })
    }

    fn compact(&self) -> io::Result<bool> {
        self.tree.compact()
    }

    fn remove_unused_files(&self) -> bool {
        self.tree.remove_unused_files()
    }

    fn compact_all(&self) -> io::Result<()> {
        self.tree.compact_all()
    }
}
