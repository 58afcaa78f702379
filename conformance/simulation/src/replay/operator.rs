//! Takes the operator's steps of the trace, with the requests and commands that a real operator uses.

use super::{Servers, SkipReason, partition};
use crate::cluster::process::address;
use anyhow::{Context, bail, ensure};
use katakv_client::client::{Client, ClientOptions};
use katakv_core::{MembershipChange, NodeId, Refusal, Reply};
use katakv_model_actors::ControlInput;
use katakv_model_actors::MemNode;
use katakv_node::driver::Driver;
use katakv_wire::placement::{KnownLayout, WholeLayout};
use katakv_wire::wire::greeting::UPGRADES;
use katakv_wire::wire::{ClientReply, ClientRequest, LayoutChange, PeerNote, Response};

impl Servers<'_> {
    /// Replaces the disk of `node`, and runs `katakv rebuild` there.
    pub(super) fn rebuild(&mut self, node: NodeId, rebuild_id: u64) {
        let config = self.configs[usize::from(node.0)].clone();
        let host = &mut self.cluster.hosts[usize::from(node.0)];
        host.kill();
        host.machine.set_disk_control(None);
        host.machine.replace_disk();
        host.command(move || Driver::rebuild(&config.data, config.driver(), rebuild_id));
        self.restart(node);
    }

    pub(super) fn transfer_leadership(&mut self, node: NodeId, to: NodeId) -> anyhow::Result<()> {
        let partition = partition();
        let is_unfit = matches!(
            self.ask(node, ClientRequest::TransferLeadership { partition, to })?,
            ClientReply::Failed(_)
                | ClientReply::Partition(Response {
                    reply: Reply::Refused(Refusal::NotCaughtUp { .. }),
                    ..
                })
        );
        ensure!(!is_unfit, SkipReason::UnfitSuccessor);
        Ok(())
    }

    /// Tells the joining replica `to` of its move before `leader` has committed it. Only the setup steps of a
    /// scope need this, and they commit the move next.
    pub(super) fn announce_move(&mut self, leader: &MemNode, to: NodeId) -> anyhow::Result<()> {
        let layout = KnownLayout::new(&self.cluster.nodes);
        layout.committed(partition(), leader.group().context("no move has begun")?);
        let note = PeerNote::Layout(WholeLayout::of(&layout.now()));
        self.gate
            .deliver(&self.cluster, leader.id(), to, UPGRADES, &note)?;
        self.settle(&[])
    }

    /// Has a real client ask `node` once to begin or to undo a move.
    pub(super) fn change_layout(&mut self, node: NodeId, input: &ControlInput) -> anyhow::Result<()> {
        let change = match *input {
            ControlInput::ChangeMembers(MembershipChange::Move { from, to }) => LayoutChange::Move {
                partition: partition(),
                from,
                to,
                bytes_per_second: None,
            },
            ControlInput::ChangeMembers(MembershipChange::Undo) => LayoutChange::Undo(partition()),
            _ => bail!(SkipReason::OwnDecision),
        };
        let server = address(&self.cluster.hosts[usize::from(node.0)].machine);
        let ask = async move {
            let client = Client::with_router(server.into(), ClientOptions::default());
            // Ignore a refusal. If the node refuses, the model's replica must do nothing either.
            let _ = client.change_layout(change).await;
            Ok(())
        };
        let machine = self.machines.admin;
        self.cluster.hosts[machine].start(Box::pin(ask), None);
        self.settle(&[machine])?;
        self.cluster.hosts[machine].kill();
        Ok(())
    }
}
