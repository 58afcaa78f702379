//! The links on which a walk delivers nothing for now.

use super::late::set_aside;
use crate::promises::world::{NODES, World};
use katakv_core::REPLICAS;
use katakv_model_search::mix::dice::Dice;

/// For each sender and receiver, whether the link is cut.
#[derive(Clone, Copy, Default)]
pub struct Cuts([[bool; REPLICAS]; REPLICAS]);

impl Cuts {
    pub fn connects(&self, from: u8, to: u8) -> bool {
        !self.0[usize::from(from)][usize::from(to)]
    }

    /// Whether no peer hears `node`.
    pub fn isolates(&self, node: u8) -> bool {
        NODES
            .into_iter()
            .all(|peer| peer == node || !self.connects(node, peer))
    }

    /// What has waited on a cut link is mostly set aside. Otherwise it arrives now.
    pub fn mend(&mut self, world: &mut World, dice: &mut Dice) {
        let cuts = std::mem::take(self);
        if dice.below(4) > 0 {
            set_aside(world, |letter| !cuts.connects(letter.from, letter.to));
        }
    }

    /// No peer hears `node` any more. Now and then it still hears them.
    pub fn isolate(&mut self, node: u8, dice: &mut Dice) {
        self.cut(node, &[1, 2], dice.below(3) > 0);
    }

    /// Cuts `node` off from both peers or from one, in both directions or only for what it sends.
    pub fn disturb(&mut self, node: u8, dice: &mut Dice) {
        let peers = dice.one_of(&[&[1, 2][..], &[1, 2], &[1, 2], &[1], &[2]]);
        self.cut(node, peers, dice.below(3) > 0);
    }

    /// The `peers` are counted from `node` on.
    fn cut(&mut self, node: u8, peers: &[usize], is_deaf: bool) {
        let node = usize::from(node);
        for peer in peers.iter().map(|distance| (node + distance) % REPLICAS) {
            self.0[node][peer] = true;
            self.0[peer][node] = is_deaf;
        }
    }
}
