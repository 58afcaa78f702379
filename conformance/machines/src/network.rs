//! The network between the machines. It carries TCP packets, and its caller decides what becomes of each.

use super::machine::{Machine, port};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use turmoil_net::{EnterGuard, KernelConfig, Net, Packet, TcpFlags, Transport};

/// After how many steps without an acknowledgement packets are sent again.
const RETRANSMIT_STEPS: u32 = 40;

/// A packet that trickles arrives in parts of this size.
const TRICKLE_BYTES: usize = 64;

/// What becomes of a packet.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fate {
    /// The packet arrives after this delay.
    Arrives(Duration),
    /// The packet is lost.
    Lost,
    /// If the packet carries data, the data is lost, and both ends of the connection get a reset.
    Resets,
    /// This `share` of the packet's bytes arrives at once. The rest arrives at `until`, and so do the later
    /// packets of its connection. Other connections overtake them.
    Stalls { share: f64, until: Duration },
    /// The packet's connection is limited to this rate.
    Trickles { bytes_per_second: u32 },
}

/// The simulated network. A thread has at most one at a time.
pub struct Network {
    net: EnterGuard,
    machines: Vec<Machine>,
    /// The packets in flight, ordered by their arrival time and then by the order in which they were sent.
    in_flight: BTreeMap<(Duration, u64), Packet>,
    sent: u64,
    /// When the last packet arrives, by sender and receiver. Packets do not overtake each other.
    last_arrival: BTreeMap<(IpAddr, IpAddr), Duration>,
    /// The connections that stall or trickle, and when their last packet arrives.
    held: BTreeMap<Connection, Duration>,
    received: NextSequenceNumbers,
    /// The connections that were opened since a firewall lost its state. The firewall drops the packets of
    /// all other connections. `None` if that has not happened.
    tracked: Option<BTreeSet<Connection>>,
    /// If set, that firewall sees only the connections that this machine opens.
    behind_firewall: Option<IpAddr>,
}

impl Network {
    /// How soon TCP gives up on unacknowledged bytes in most runs, which are too short for a real timeout.
    pub const SHORT_TIMEOUT: Duration = Duration::from_secs(4);

    /// Creates a network with one new machine for each seed. A connection ends if its bytes stay
    /// unacknowledged for `timeout`.
    pub fn new(seeds: impl IntoIterator<Item = u64>, timeout: Duration) -> (Network, Vec<Machine>) {
        let retransmits_max = timeout.as_millis() / (RETRANSMIT_STEPS * crate::STEP).as_millis();
        let config = KernelConfig::default()
            .mtu(60_000)
            .send_buf_cap(1 << 20)
            .recv_buf_cap(1 << 20)
            .retx_threshold(RETRANSMIT_STEPS)
            .retx_max(retransmits_max as u32);
        let mut net = Net::with_config(config);
        let connect = |(number, seed)| {
            let address = IpAddr::V4(Ipv4Addr::new(10, 0, 0, number));
            Machine::new(net.add_host(address), address, seed)
        };
        let machines: Vec<Machine> = (1..).zip(seeds).map(connect).collect();
        let network = Network {
            net: net.enter(),
            machines: machines.clone(),
            in_flight: BTreeMap::new(),
            sent: 0,
            last_arrival: BTreeMap::new(),
            held: BTreeMap::new(),
            received: NextSequenceNumbers::default(),
            tracked: None,
            behind_firewall: None,
        };
        (network, machines)
    }

    /// Drops all further packets of the existing connections, without telling either end. New connections
    /// work.
    pub fn forget_connections(&mut self) {
        self.tracked = Some(BTreeSet::new());
        self.behind_firewall = None;
    }

    /// As [`Network::forget_connections`], but only for the connections that the machine `client` has opened.
    pub fn forget_connections_of(&mut self, client: IpAddr) {
        self.forget_connections();
        self.behind_firewall = Some(client);
    }

    fn is_tracked(&mut self, packet: &Packet) -> bool {
        let (Some(tracked), Transport::Tcp(segment)) = (&mut self.tracked, &packet.payload) else {
            return true;
        };
        if segment.flags.syn {
            tracked.insert(connection(packet));
        }
        let is_of = |client| [packet.src, packet.dst].contains(&client) && server(packet) != client;
        packet.src == packet.dst
            || !self.behind_firewall.is_none_or(is_of)
            || tracked.contains(&connection(packet))
    }

    /// Schedules the delivery of `packet` according to its `fate`.
    fn send(&mut self, mut packet: Packet, fate: Fate, now: Duration) {
        let own = connection(&packet);
        let held_until = self.held.get(&own).copied();
        if let Transport::Tcp(segment) = &mut packet.payload {
            segment.src_port = port::public_port(segment.src_port);
        }
        let last = self.last_arrival.entry((packet.src, packet.dst)).or_default();
        let mut arrives = held_until.unwrap_or(now.max(*last));
        match (fate, held_until) {
            (Fate::Lost, _) => return,
            (Fate::Resets, _) => {
                if let Some(answer) = turn_into_reset(&mut packet) {
                    self.deliver_at(now, answer);
                }
            }
            // The simulated TCP has a fixed retransmission timeout, so a queued acknowledgement would make it repeat bytes.
            (Fate::Trickles { .. }, _) if only_acknowledges(&packet) => arrives = now,
            (Fate::Trickles { bytes_per_second }, _) => {
                let takes =
                    |packet: &Packet| Duration::from_secs(payload_bytes(packet) as u64) / bytes_per_second;
                while let Some(part) = split_off(&mut packet, TRICKLE_BYTES) {
                    arrives += takes(&part);
                    self.deliver_at(arrives, part);
                }
                arrives += takes(&packet);
                self.held.insert(own, arrives);
            }
            (_, Some(_)) => {}
            (Fate::Stalls { share, until }, None) => {
                let early = (payload_bytes(&packet) as f64 * share) as usize;
                if let Some(part) = split_off(&mut packet, early) {
                    self.deliver_at(arrives, part);
                }
                arrives = arrives.max(until);
                self.held.insert(own, arrives);
            }
            (Fate::Arrives(after), None) => {
                arrives = arrives.max(now + after);
                *last = arrives;
            }
        }
        self.deliver_at(arrives, packet);
    }

    fn deliver_at(&mut self, time: Duration, packet: Packet) {
        self.sent += 1;
        self.in_flight.insert((time, self.sent), packet);
    }

    /// Collects the packets that the machines have sent, and delivers those that arrive by `now`. `fate`
    /// decides what becomes of each packet, given its sender, its receiver, and the one of them that accepted
    /// the connection.
    pub fn step(&mut self, now: Duration, mut fate: impl FnMut(IpAddr, IpAddr, IpAddr) -> Fate) {
        let mut sent = Vec::new();
        self.net.egress_all(&mut sent);
        // Sort for determinism: a process that ends drops its connections in any order.
        sent.sort_by_key(connection);
        self.held.retain(|_, until| now <= *until);
        for packet in sent {
            if self.is_tracked(&packet) {
                let fate = fate(packet.src, packet.dst, server(&packet));
                self.send(packet, fate, now);
            }
        }
        while let Some(packet) = self.in_flight.first_entry()
            && packet.key().0 <= now
        {
            let mut packet = packet.remove();
            let to = self
                .machines
                .iter()
                .find(|machine| machine.address() == packet.dst);
            if let (Transport::Tcp(segment), Some(to)) = (&mut packet.payload, to) {
                segment.dst_port = to.port(segment.dst_port);
            }
            if let Some(repeated) = self.received.split_off_repeated(&mut packet) {
                self.net.deliver(repeated);
            }
            self.net.deliver(packet);
        }
    }
}

/// For each connection, the sequence number of the next byte that its receiver expects.
#[derive(Default)]
struct NextSequenceNumbers(BTreeMap<Connection, u32>);

impl NextSequenceNumbers {
    /// Records that `packet` arrives. If it has both retransmitted and new bytes, the retransmitted ones are
    /// split off. Real TCP accepts the new bytes of such a packet. The simulated TCP would drop them, and so
    /// lose data on a link that is only slow.
    fn split_off_repeated(&mut self, packet: &mut Packet) -> Option<Packet> {
        let Transport::Tcp(segment) = &packet.payload else {
            return None;
        };
        // The first packet of a connection is its SYN, which takes one sequence number.
        let after_syn = segment.seq.wrapping_add(1);
        let expected = self.0.entry(connection(packet)).or_insert(after_syn);
        // After a gap the difference wraps around, and no byte counts as new.
        let repeated = expected.wrapping_sub(segment.seq) as usize;
        let new = payload_bytes(packet).saturating_sub(repeated);
        *expected = expected.wrapping_add(new as u32);
        split_off(packet, repeated)
    }
}

/// The machines and ports of one direction of a connection.
type Connection = (IpAddr, IpAddr, u16, u16);

fn connection(packet: &Packet) -> Connection {
    let ports = match &packet.payload {
        Transport::Tcp(segment) => (segment.src_port, segment.dst_port),
        Transport::Udp(datagram) => (datagram.src_port, datagram.dst_port),
    };
    (packet.src, packet.dst, ports.0, ports.1)
}

/// The machine that has accepted the connection of `packet`.
fn server(packet: &Packet) -> IpAddr {
    let (sender, receiver, sender_port, _) = connection(packet);
    if sender_port < port::CLIENT_PORTS_START {
        sender
    } else {
        receiver
    }
}

fn payload_bytes(packet: &Packet) -> usize {
    match &packet.payload {
        Transport::Tcp(segment) => segment.payload.len(),
        Transport::Udp(datagram) => datagram.payload.len(),
    }
}

fn only_acknowledges(packet: &Packet) -> bool {
    let is_bare = |flags: TcpFlags| !(flags.syn || flags.fin || flags.rst);
    matches!(&packet.payload, Transport::Tcp(segment) if segment.payload.is_empty() && is_bare(segment.flags))
}

/// Turns a packet with data into a reset, and returns the reset for its sender.
fn turn_into_reset(packet: &mut Packet) -> Option<Packet> {
    let segment = match &mut packet.payload {
        Transport::Tcp(segment) if !segment.payload.is_empty() => segment,
        _ => return None,
    };
    segment.payload.clear();
    segment.flags.rst = true;
    let mut answer = segment.clone();
    std::mem::swap(&mut answer.src_port, &mut answer.dst_port);
    Some(Packet {
        src: packet.dst,
        dst: packet.src,
        ttl: packet.ttl,
        payload: Transport::Tcp(answer),
    })
}

/// Splits the `first` bytes off `packet`, as a packet of their own. `None` if either part would be empty.
fn split_off(packet: &mut Packet, first: usize) -> Option<Packet> {
    if !(1..payload_bytes(packet)).contains(&first) {
        return None;
    }
    let mut part = packet.clone();
    let (Transport::Tcp(head), Transport::Tcp(rest)) = (&mut part.payload, &mut packet.payload) else {
        return None;
    };
    head.payload = rest.payload.split_to(first);
    head.flags.fin = false;
    rest.seq = rest.seq.wrapping_add(first as u32);
    Some(part)
}

#[cfg(test)]
mod tests {
    use super::*;
    use turmoil_net::TcpSegment;

    fn packet(seq: u32, bytes: usize) -> Packet {
        let address = IpAddr::V4(Ipv4Addr::LOCALHOST);
        Packet {
            src: address,
            dst: address,
            ttl: 1,
            payload: Transport::Tcp(TcpSegment {
                src_port: 1,
                dst_port: 2,
                seq,
                ack: 0,
                flags: TcpFlags::default(),
                window: 0,
                payload: vec![0; bytes].into(),
            }),
        }
    }

    #[test]
    fn only_a_packet_with_both_repeated_and_new_bytes_is_split() {
        let mut received = NextSequenceNumbers::default();
        for (case, seq, length, expected) in [
            ("SYN", u32::MAX, 0, (None, 0)),
            ("in order", 0, 10, (None, 10)),
            ("all repeated", 0, 10, (None, 10)),
            ("after a gap", 20, 5, (None, 5)),
            ("overlap", 0, 25, (Some(10), 15)),
            ("next overlap", 10, 16, (Some(15), 1)),
        ] {
            let mut rest = packet(seq, length);
            let repeated = received.split_off_repeated(&mut rest);
            assert_eq!(
                (repeated.as_ref().map(payload_bytes), payload_bytes(&rest)),
                expected,
                "{case}"
            );
        }
    }
}
