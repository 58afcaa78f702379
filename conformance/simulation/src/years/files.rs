//! Chapters about the small files of a node, and about copies of the layout that damage has made.

use super::chapters::any_move;
use super::operator::Making;
use super::world::{Lived, SECOND, World};
use crate::cluster::process::DATA;
use crate::plan::FaultKind;
use katakv_common::placement::Layout;
use katakv_core::{Index, NodeId, REPLICAS};
use katakv_node::driver::{Driver, layout_file};
use katakv_server::ops::layout::Command;
use katakv_storage::disk::{directory, disk};
use rand::Rng;
use std::path::Path;

const SMALL_FILES: [&str; 4] = ["founding", "layout", "origin", "version"];

/// One bit changes in a small file of a stopped node. The node must refuse to start, and is rebuilt.
pub(super) fn one_bit_changes(world: &mut World<'_>) -> Lived {
    world.grow_to(REPLICAS + 1)?;
    world.converge()?;
    let (node, name) = (world.any_member(), world.one_of(&SMALL_FILES));
    let (file, place) = (Path::new(DATA).join(name), world.rng.random::<u32>() as usize);
    world.without(node, FaultKind::LostDisk, |world| {
        world.tell(format!("a bit of its file `{name}` changes"));
        let refusal = world.host(node).machine.run(|| {
            let mut content = disk().read(&file).ok()?;
            let bit = place % (8 * content.len());
            content[bit / 8] ^= 1 << (bit % 8);
            // In place, so that `origin` stays the same file.
            disk().write(&file, &content).ok()?;
            directory::sync_name(&file).ok()?;
            Some(Driver::check_directory(DATA.as_ref()).err())
        });
        let is_named = |error: &String| error.contains(name);
        if refusal.is_some_and(|error| {
            !error
                .map(|error| error.to_string())
                .as_ref()
                .is_some_and(is_named)
        }) {
            return Err(format!(
                "{node} does not notice that its file `{name}` is damaged"
            ));
        }
        world.replace_disk(node, Making::Rebuild)
    })
}

/// A node starts with a wrong number in its file `layout`, as an older program could have taken it in without a checksum.
/// Operators must still be able to add a node, to move a replica and to remove a node.
pub(super) fn a_wrong_layout_spreads(world: &mut World<'_>) -> Lived {
    world.grow_to(REPLICAS + 1)?;
    world.converge()?;
    let (node, planned) = (world.any_member(), any_move(world, &world.members())?);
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
    let added = world.add()?;
    world.converge()?;
    world.give_up(added);
    world.run(&Command::Remove(added))?;
    world.see_off(added)
}

fn rewrite_layout(
    world: &mut World<'_>,
    node: NodeId,
    damage: impl FnOnce(&mut Layout) + Send + 'static,
) -> Lived {
    world.without(node, FaultKind::Stop, |world| {
        world.tell("its file `layout` gets a wrong number, and a checksum that fits".into());
        world.host(node).command(move || {
            let mut saved = layout_file::read(DATA.as_ref())?.expect("the layout has changed");
            damage(&mut saved.layout);
            layout_file::write(DATA.as_ref(), saved.initialized_under, saved.layout)
                .expect("the disk is sound");
            Ok(())
        });
        Ok(())
    })
}
