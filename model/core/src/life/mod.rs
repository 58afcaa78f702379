pub(crate) mod doubt;
mod empty_disk;
pub(crate) mod promotion;
