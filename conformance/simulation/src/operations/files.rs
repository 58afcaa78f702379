//! Phases that damage a node's small files, or spread a damaged copy of the layout.

use super::operator::DirectorySetup;
use super::phases::any_move;
use super::world::{RunResult, SECOND, World};
use crate::plan::FaultKind;
use katakv_core::{Index, NodeId, REPLICAS};
use katakv_machines::DATA;
use katakv_node::driver::{Driver, layout_file};
use katakv_server::ops::layout::Command;
use katakv_storage::disk::{directory, disk};
use katakv_wire::placement::Layout;
use rand::RngExt;
use std::path::Path;

const SMALL_FILES: [&str; 4] = ["founding", "layout", "origin", "version"];

#[derive(Clone, Copy, Debug)]
enum FileDamage {
    FlippedBit,
    Emptied,
    Lost,
}

/// A small file of a stopped node is harmed. The node must refuse to start, and is rebuilt.
pub fn a_small_file_is_harmed(world: &mut World<'_>) -> RunResult {
    world.grow_to(REPLICAS + 1)?;
    world.converge()?;
    let node = world.any_member();
    let name = world.one_of(&SMALL_FILES);
    let harm = world.one_of(&[FileDamage::FlippedBit, FileDamage::Emptied, FileDamage::Lost]);
    let file = Path::new(DATA).join(name);
    let place = world.rng.random::<u32>() as usize;
    // Restart the node first, because only a start lists the small files that the directory has by then.
    world.with_node_away(node, FaultKind::Stop, |_| Ok(()))?;
    world.converge()?;
    world.with_node_away(node, FaultKind::LostDisk, |world| {
        world.add_to_story(format!("its file `{name}`: {harm:?}"));
        let checked = world.host(node).machine.run(|| {
            let mut content = disk().read(&file)?;
            let bit = place % (8 * content.len());
            content[bit / 8] ^= 1 << (bit % 8);
            match harm {
                // Write in place, so that `origin` stays the same file.
                FileDamage::FlippedBit => disk().write(&file, &content)?,
                FileDamage::Emptied => disk().write(&file, &[])?,
                FileDamage::Lost => disk().remove_file(&file)?,
            }
            directory::sync_name(&file).map(|()| Driver::check_directory(DATA.as_ref()))
        });
        match checked.map_err(|error| format!("{node} has no file `{name}`: {error}"))? {
            Err(refusal) if refusal.to_string().contains(name) => {
                world.replace_disk(node, DirectorySetup::Rebuild)
            }
            _ => Err(format!(
                "{node} does not notice what has happened to its file `{name}`"
            )),
        }
    })
}

/// A node starts with a wrong number in its file `layout`, which an older program without checksums could
/// have accepted. Operators must still be able to add a node, to move a replica and to remove a node.
pub fn a_wrong_layout_spreads(world: &mut World<'_>) -> RunResult {
    world.grow_to(REPLICAS + 1)?;
    world.converge()?;
    let node = world.any_member();
    let planned = any_move(world, &world.members())?;
    let damage = world.rng.random_range(0..3);
    rewrite_layout(world, node, move |layout| match damage {
        0 => layout.imagine().version += 8,
        1 => layout.imagine().remarks.marks.version += 8,
        _ => {
            let at = layout.changed_at(planned.partition);
            layout.imagine_changed_at(planned.partition, Index(at.0 + 80));
        }
    })?;
    world.wait(SECOND)?;
    world.run(&Command::Move(planned))?;
    let added = world.add_node()?;
    world.converge()?;
    world.mark_retired(added);
    world.run(&Command::Remove(added))?;
    world.await_removed_node_exit(added)
}

fn rewrite_layout(
    world: &mut World<'_>,
    node: NodeId,
    damage: impl FnOnce(&mut Layout) + Send + 'static,
) -> RunResult {
    world.with_node_away(node, FaultKind::Stop, |world| {
        world.add_to_story("its file `layout` gets a wrong number, and a checksum that fits".into());
        world.host(node).command(move || {
            let mut saved = layout_file::read(DATA.as_ref())?.expect("the layout has changed");
            damage(&mut saved.layout);
            layout_file::write(DATA.as_ref(), saved.initialized_under, saved.layout)
                .expect("the disk is healthy");
            Ok(())
        });
        Ok(())
    })
}
