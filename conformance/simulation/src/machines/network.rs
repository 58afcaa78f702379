//! The network between the machines. It carries packets of TCP, and its caller decides what becomes of
//! each.

use super::machine::Machine;
use super::port;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;
use turmoil_net::{EnterGuard, KernelConfig, Net, Packet, Transport};

/// After how many steps without an acknowledgement packets are sent again, and how often, before the connection
/// ends.
const RETRANSMIT_STEPS: u32 = 40;
const RETRANSMITS_MAX: u32 = 10;

/// What becomes of a packet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// It arrives after so long.
    Arrives(Duration),
    /// It is lost.
    Lost,
    /// The packet arrives at this time, and so do the later packets of its connection. Other connections overtake them.
    Stalls { until: Duration },
}

/// The network. There is one at a time in a thread.
pub struct Network {
    net: EnterGuard,
    machines: Vec<Machine>,
    /// By the time of their arrival, then in the order in which they were sent.
    in_flight: BTreeMap<(Duration, u64), Packet>,
    sent: u64,
    /// When the last packet arrives, by sender and receiver. Packets do not overtake each other.
    last_arrival: BTreeMap<(IpAddr, IpAddr), Duration>,
    /// The connections that stall, and until when.
    stalled: BTreeMap<Connection, Duration>,
}

impl Network {
    /// Connects `machines` new machines, each with a seed.
    pub fn new(seeds: impl IntoIterator<Item = u64>) -> (Network, Vec<Machine>) {
        let config = KernelConfig::default()
            .mtu(60_000)
            .send_buf_cap(1 << 20)
            .recv_buf_cap(1 << 20)
            .retx_threshold(RETRANSMIT_STEPS)
            .retx_max(RETRANSMITS_MAX);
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
            stalled: BTreeMap::new(),
        };
        (network, machines)
    }

    /// Takes what the machines have sent, and delivers what has arrived by `now`. `fate` decides about each
    /// packet, by sender and receiver.
    pub fn step(&mut self, now: Duration, mut fate: impl FnMut(IpAddr, IpAddr) -> Fate) {
        let mut sent = Vec::new();
        self.net.egress_all(&mut sent);
        // A process that ends drops its connections in any order.
        sent.sort_by_key(connection);
        self.stalled.retain(|_, until| now <= *until);
        for mut packet in sent {
            let route = (packet.src, packet.dst);
            let arrives = match (self.stalled.get(&connection(&packet)), fate(route.0, route.1)) {
                (_, Fate::Lost) => continue,
                (Some(until), _) => *until,
                (None, Fate::Stalls { until }) => *self.stalled.entry(connection(&packet)).or_insert(until),
                (None, Fate::Arrives(after)) => {
                    let last = self.last_arrival.entry(route).or_default();
                    *last = (*last).max(now + after);
                    *last
                }
            };
            if let Transport::Tcp(segment) = &mut packet.payload {
                segment.src_port = port::public(segment.src_port);
            }
            self.sent += 1;
            self.in_flight.insert((arrives, self.sent), packet);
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
            self.net.deliver(packet);
        }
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
