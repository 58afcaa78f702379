//! The links on which a walk delivers nothing for now.

use super::late::set_aside;
use crate::guarantees::offers::{REPLICAS_MAX, REPLICAS_MIN};
use crate::guarantees::world::World;
use katakv_model_search::mix::rng::Rng;

/// For each sender and receiver, whether the link is cut.
#[derive(Clone, Copy, Default)]
pub struct Cuts([[bool; REPLICAS_MAX]; REPLICAS_MAX]);

impl Cuts {
    pub fn connects(&self, from: u8, to: u8) -> bool {
        !self.0[usize::from(from)][usize::from(to)]
    }

    /// Whether no peer hears `node`.
    pub fn isolates(&self, world: &World, node: u8) -> bool {
        world
            .nodes()
            .all(|peer| peer == node || !self.connects(node, peer))
    }

    /// Repairs all links. The messages that waited on a cut link are usually set aside, and otherwise can
    /// arrive now.
    pub fn heal_all(&mut self, world: &mut World, rng: &mut Rng) {
        let cuts = std::mem::take(self);
        if rng.below(4) > 0 {
            set_aside(world, |letter| !cuts.connects(letter.from, letter.to));
        }
    }

    /// Cuts `node` off. In a larger cluster, some peers other than `spared` may be cut off with it. Sometimes
    /// the cut is one-way, so that the isolated side still hears the other one.
    pub fn isolate(&mut self, world: &World, node: u8, spared: u8, rng: &mut Rng) {
        let further = REPLICAS_MIN..world.nodes().end;
        let drawn = further.filter_map(|_| world.nodes().nth(rng.below(world.replicas.len() + 2)));
        let side = Vec::from_iter(drawn.filter(|peer| *peer != spared).chain([node]));
        let is_deaf = rng.below(3) > 0;
        for peer in world.nodes().filter(|peer| !side.contains(peer)) {
            side.iter().for_each(|node| self.cut(*node, peer, is_deaf));
        }
    }

    /// Isolates `node`, or cuts its link to one peer.
    pub fn isolate_or_cut_link(&mut self, world: &World, node: u8, rng: &mut Rng) {
        match rng.below(world.replicas.len() + 2).saturating_sub(2) {
            0 => self.isolate(world, node, node, rng),
            distance => self.cut(node, world.ring_successor(node, distance), rng.below(3) > 0),
        }
    }

    fn cut(&mut self, node: u8, peer: u8, is_deaf: bool) {
        self.0[usize::from(node)][usize::from(peer)] = true;
        self.0[usize::from(peer)][usize::from(node)] = is_deaf;
    }
}
