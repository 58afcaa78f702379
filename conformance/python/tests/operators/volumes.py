"""Volumes as the kubelet makes and mounts them, with links in place of bind mounts.

The sources are `pkg/volume/util/atomic_writer.go` and `pkg/volume/util/subpath/subpath_linux.go` of Kubernetes.
"""

import shutil
import tempfile
from pathlib import Path


def project(volume: Path, files: dict[str, bytes]) -> None:
    """Updates a volume of secrets or of a ConfigMap. Any change writes all files to a new folder, and deletes the old one."""
    data = volume / "..data"
    old = data.resolve() if data.exists() else None
    if old and files == {str(file.relative_to(old)): file.read_bytes() for file in old.rglob("*") if file.is_file()}:
        return
    new = Path(tempfile.mkdtemp(prefix="..", dir=volume))
    for name, content in files.items():
        file = new / name
        file.parent.mkdir(exist_ok=True)
        file.write_bytes(content)
        file.chmod(0o400)
    link = volume / "..next"
    link.symlink_to(new.name)
    link.replace(data)
    for entry in new.iterdir():
        if not (volume / entry.name).is_symlink():
            (volume / entry.name).symlink_to(data / entry.name)
    if old:
        shutil.rmtree(old)


def bind(source: Path, place: Path) -> None:
    """Mounts what `source` is now. When that is deleted, a file keeps its content, and a folder has no files any more."""
    source = source.resolve(strict=True)
    place.parent.mkdir(parents=True, exist_ok=True)
    place.unlink(missing_ok=True)
    if source.is_dir():
        place.symlink_to(source)
    else:
        place.hardlink_to(source)
