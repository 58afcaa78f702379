//! What operators do. They run the code of the real commands, are interrupted, and try again when a command fails.

use super::takeovers::BadLink;
use super::world::{OPERATORS, ROUTER, ResultSlot, RunResult, SECOND, World};
use crate::cluster::process::{CLUSTER, PORT};
use crate::plan::FaultKind;
use crate::saved::Saved;
use katakv_client::client::{Client, ClientOptions};
use katakv_core::NodeId;
use katakv_node::driver::{Driver, InitOptions};
use katakv_server::ops::backup;
use katakv_server::ops::layout::{self, Command, Failure, Options};
use katakv_wire::placement::Layout;
use rand::RngExt;
use rand::seq::IndexedRandom;
use std::time::Duration;

/// How many times an operator tries a command that fails.
const ATTEMPTS: u32 = 8;

/// How a data directory is made.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum DirectorySetup {
    Init,
    InitWaitingForAll,
    Rebuild,
    /// Restores the backup [`World::saved`].
    Restore {
        waits_for_all: bool,
    },
}

impl World<'_> {
    pub fn one_of<T: Copy>(&mut self, all: &[T]) -> T {
        *all.choose(&mut self.rng).expect("there is one")
    }

    pub fn any_member(&mut self) -> NodeId {
        self.one_of(&self.members())
    }

    pub fn wait_up_to(&mut self, time: Duration) -> RunResult {
        let time = time.mul_f64(self.rng.random());
        self.wait(time)
    }

    pub fn layout(&mut self) -> RunResult<Layout> {
        let layout = self.ask(async |client| client.layout().await)?;
        layout.map_err(|error| format!("the file does not lead to the cluster: {error}"))
    }

    /// One of the operators begins a command, through the router or without it.
    pub fn begin_command(&mut self, operator: usize, command: &Command) -> ResultSlot<Result<(), Failure>> {
        self.add_to_story(format!("operator {operator}: {}", command_line(command)));
        let client = match self.rng.random_ratio(1, 3) {
            true => Client::with_router(self.address(ROUTER, PORT).into(), ClientOptions::default())
                .with_cluster_id(CLUSTER),
            false => self.file.lock().client(),
        };
        let options = Options {
            dry_run: false,
            rate_mib: 0,
            result: &drop,
            note: &drop,
        };
        self.begin(OPERATORS[operator], layout::run(client, command.clone(), options))
    }

    /// Runs a command until it succeeds. Sometimes the command is interrupted, or a node is away for a
    /// moment.
    pub fn run(&mut self, command: &Command) -> RunResult {
        let mut slot = self.begin_command(0, command);
        let interruption = self.rng.random_range(0..6);
        if interruption < 2 {
            let time = self.one_of(&[SECOND / 2, 4 * SECOND]);
            let moment = self.now + time.mul_f64(self.rng.random());
            self.wait_until("time passes", |world| {
                world.now >= moment || slot.lock().is_some()
            })?;
            match interruption {
                0 => slot = self.begin_command(0, command),
                _ => self.disturb()?,
            }
        }
        for _ in 0..ATTEMPTS {
            let Err(failure) = self.finish(&slot)? else {
                return Ok(());
            };
            self.add_to_story(format!("it fails: {failure}"));
            self.wait(SECOND)?;
            slot = self.begin_command(0, command);
        }
        Err(format!("`{}` fails again and again", command_line(command)))
    }

    fn disturb(&mut self) -> RunResult {
        let node = self.any_member();
        let kind = self.one_of(&[
            FaultKind::Kill,
            FaultKind::PowerFailure,
            FaultKind::Stop,
            FaultKind::Pause,
        ]);
        let mut faults = self.plan.faults.iter().filter(|fault| fault.ends > self.now);
        let is_paused =
            faults.any(|fault| fault.kind == FaultKind::Pause && fault.machine == usize::from(node.0));
        match self.host(node).is_running() && !is_paused {
            true => self.with_node_away(node, kind, |world| world.wait_up_to(SECOND)),
            false => Ok(()),
        }
    }

    /// Gives `node` a fault of this `kind` while `meanwhile` runs, and then brings the node back.
    pub fn with_node_away(
        &mut self,
        node: NodeId,
        kind: FaultKind,
        meanwhile: impl FnOnce(&mut Self) -> RunResult,
    ) -> RunResult {
        self.add_to_story(format!("{node} is away: {kind}"));
        self.with_fault(kind, node, |world| {
            match kind {
                FaultKind::Pause | FaultKind::FullDisk | FaultKind::HungDisk => return meanwhile(world),
                FaultKind::Isolation => {
                    let cut = BadLink::CutFromPeers(world.nodes[&node].machine);
                    let before = world.bad_link.replace(cut);
                    meanwhile(world)?;
                    world.bad_link = before;
                    return Ok(());
                }
                FaultKind::Stop => world.host(node).stop(),
                FaultKind::PowerFailure => world.host(node).lose_power(),
                _ => world.host(node).kill(),
            }
            world.wait_until("a node stops", |world| !world.host(node).is_running())?;
            meanwhile(world)?;
            world.start(node);
            Ok(())
        })?;
        self.add_to_story(format!("{node} is back"));
        Ok(())
    }

    /// Makes the data directory of `node`. A node that the configuration file does not name gets the other
    /// nodes from the cluster.
    pub fn make_data_dir(&mut self, node: NodeId, making: DirectorySetup) -> RunResult {
        let mut config = self.config(node);
        let has_joined = usize::from(node.0) >= self.bootstrap_members;
        if has_joined {
            config.nodes = self.layout()?.to_nodes();
        }
        let layout = has_joined.then(|| Layout::of(&config.nodes));
        let rebuild_id = self.rng.random();
        let saved = self.saved.as_ref().map(Saved::path);
        self.host(node).command(move || {
            match making {
                DirectorySetup::Init | DirectorySetup::InitWaitingForAll => {
                    let options = InitOptions {
                        waits_for_all: matches!(making, DirectorySetup::InitWaitingForAll),
                        skips_epochs: true,
                        layout,
                    };
                    Driver::init_with(&config.data, config.driver(), options)?
                }
                DirectorySetup::Rebuild => drop(Driver::rebuild_with(
                    &config.data,
                    config.driver(),
                    rebuild_id,
                    layout,
                )?),
                DirectorySetup::Restore { waits_for_all } => {
                    let saved = saved.expect("there is a backup");
                    let restored = backup::restore_with(&saved, &config.data, config.driver(), waits_for_all);
                    restored.expect("the backup is whole, and the disk is healthy");
                }
            }
            Ok(())
        });
        Ok(())
    }

    /// Gives `node` an empty disk, and makes its directory there.
    pub fn replace_disk(&mut self, node: NodeId, making: DirectorySetup) -> RunResult {
        self.add_to_story(format!("its new directory: {making:?}"));
        self.host(node).machine.replace_disk();
        self.nodes
            .entry(node)
            .and_modify(|node| node.is_told_address = true);
        self.make_data_dir(node, making)
    }

    /// Adds a node, and starts it. It often gets the address of one that has left.
    pub fn add_node(&mut self) -> RunResult<NodeId> {
        let machine = self.one_of(&self.free_machines()[..2]);
        let address = self.address(machine, PORT).into();
        self.run(&Command::Add {
            address,
            redis: None,
            balance: false,
        })?;
        let node = self.place_node(machine);
        let making = self.one_of(&[DirectorySetup::Init, DirectorySetup::InitWaitingForAll]);
        self.make_data_dir(node, making)?;
        self.start(node);
        self.update_join();
        Ok(node)
    }

    pub fn grow_to(&mut self, count: usize) -> RunResult {
        (self.members().len()..count).try_for_each(|_| self.add_node().map(drop))
    }

    /// Marks `node` as retired, so that it is no longer expected to stay.
    pub fn mark_retired(&mut self, node: NodeId) {
        self.nodes.entry(node).and_modify(|node| node.is_retired = true);
        self.update_join();
    }

    /// Waits until a removed node has noticed its removal and stopped, and then frees its machine.
    pub fn await_removed_node_exit(&mut self, node: NodeId) -> RunResult {
        self.wait_until("a removed node stops", |world| !world.host(node).is_running())?;
        self.nodes.remove(&node);
        Ok(())
    }

    pub fn update_join(&mut self) {
        self.file.lock().join = self
            .members()
            .iter()
            .map(|id| self.nodes[id].address.into())
            .collect();
    }
}

/// The command as an operator types it after `katakv`.
fn command_line(command: &Command) -> String {
    match command {
        Command::Add { address, .. } => format!("node add {address}"),
        Command::Readdress { node, address, .. } => format!("node address {node} {address}"),
        Command::Remove(node) => format!("node remove {node}"),
        Command::Replace { node, by, .. } => format!("node replace {node} --by {by}"),
        Command::Move(it) => format!("move {} --from {} --to {}", it.partition, it.from, it.to),
        Command::Undo(partition) => format!("move {partition} --undo"),
        Command::Balance => "balance".into(),
    }
}
