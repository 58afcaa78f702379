//! What a connection does without asking a node.

use super::*;
use crate::settings::Reads;
use katakv_core::{AckLevel, Condition, LostRange};
use katakv_policy::connection::{Observation, Positions};
use katakv_wire::local_leaders::LocalLeaders;
use katakv_wire::session::Session;
use katakv_wire::wire::{ClusterId, PartitionStatus, Status};

impl Connection {
    async fn ask(&mut self, command: &str) -> String {
        let words = Vec::from_iter(command.split(' ').map(Bytes::from));
        let memory = Vec::new();
        self.answer_first(&mut [Request { words, memory }].into()).await[0].as_sent()
    }
}

const WRITES: &str = "redis.call('del','k')";
const WRITES_SHA1: &str = "f8f477cb7dfd7f14137115ac0bb28be012105a6a";

fn seen() -> Session {
    let mut session = Session::default();
    session.record_read(Partition(0), EntryId::new(Epoch(1), Index(5)));
    session
}

/// To n0, with a port at each node. It believes that n1 leads all partitions but the first.
fn connect_to_node() -> Connection {
    let (mut connection, _) = connect(None);
    let addresses = ["db0:10", "[::1]:11", "db2:12"]
        .map(|address| address.parse().unwrap())
        .into();
    let (gateway, own) = (Arc::get_mut(&mut connection.gateway).unwrap(), NodeId(0));
    let leaders = Arc::<LocalLeaders>::default();
    for partition in Partition::all() {
        let leader = Some(NodeId(partition.0.min(1)));
        gateway.cluster.leaders.set(partition, leader);
        leaders.update(partition, |local| local.leader = leader);
    }
    gateway.nodes = Some(RedisNodes {
        own,
        addresses,
        leaders,
    });
    connection
}

#[tokio::test(start_paused = true)]
async fn an_idle_connection_stays_if_a_new_one_would_do_something_else() {
    for (commands, stays) in [
        ("PING\r\n", false),
        ("KATAKV LEVEL all\r\n", true),
        ("KATAKV LEVEL all\r\nRESET\r\n", false),
        ("READONLY\r\n", true),
        ("READONLY\r\nREADWRITE\r\n", false),
        ("KATAKV PIPELINES split\r\n", true),
        ("MULTI\r\n", true),
        ("MULTI\r\nDISCARD\r\n", false),
    ] {
        let (mut connection, capacity) = connect(None);
        let (mut client, requests) = io::duplex(1 << 10);
        client.write_all(commands.as_bytes()).await.unwrap();
        let (outbox, _writing) = outbox::open(Box::new(io::sink()));
        let served = timeout(
            2 * capacity.idle_timeout,
            connection.run(Box::new(requests), outbox),
        );
        assert_eq!(served.await.is_err(), stays, "{commands}");
    }
}

#[tokio::test]
async fn watched_keys_are_something_to_lose_and_so_is_a_session_that_the_settings_rely_on() {
    for (level, reads, relies) in [
        (AckLevel::Quorum, Reads::Leader, false),
        (AckLevel::Leader, Reads::Leader, true),
        (AckLevel::All, Reads::Session, true),
    ] {
        let (mut connection, _) = connect(None);
        let settings = &mut Arc::get_mut(&mut connection.gateway).unwrap().settings;
        (settings.level, settings.reads) = (level, reads);
        connection.reset();
        assert!(!connection.has_client_state());
        connection.user.adopt_session(Partition(0), &seen());
        assert_eq!(connection.has_client_state(), relies, "{level} {reads:?}");
        let (key, version) = ("k".into(), None);
        connection.watched.push(Condition { key, version });
        assert!(connection.has_client_state());
    }
}

/// The model has no read after `RESET`.
#[tokio::test]
async fn a_reset_forgets_the_minimum_read_position_and_the_write_of_each_partition() {
    let (mut connection, _) = connect(None);
    let at = "e1:7".parse().unwrap();
    for partition in Partition::all() {
        connection.observe(&connection.user, partition, Observation::Committed(at));
    }
    connection.reset();
    for partition in Partition::all() {
        assert_eq!(*connection.positions(partition), Positions::default());
    }
}

#[tokio::test]
async fn a_fork_has_the_choices_of_its_connection_and_a_reset_keeps_the_name_of_the_host() {
    let (mut connection, _) = connect(None);
    (connection.level, connection.reads) = (AckLevel::All, Reads::Session);
    connection.user.adopt_session(Partition(0), &seen());
    connection.own_name = Some("db.example.com".into());
    let chosen = |of: &Connection| (of.level, of.reads, of.user.session());
    assert_eq!(chosen(&connection.fork()), chosen(&connection));
    connection.reset();
    assert_eq!(
        chosen(&connection),
        (AckLevel::Quorum, Reads::Leader, Default::default())
    );
    assert!(
        connection
            .ask("CLUSTER SLOTS")
            .await
            .contains(":0 :16383 *4 $14 db.example.com :1 ")
    );
}

#[tokio::test]
async fn only_the_write_that_is_lost_is_no_longer_waited_for() {
    let (connection, _) = connect(None);
    let (epoch, first, last) = (Epoch(1), Index(5), Index(6));
    let observe =
        |partition, observation| connection.observe(&connection.user, Partition(partition), observation);
    for (partition, index) in [(0, 4), (1, 5), (2, 5)] {
        observe(
            partition,
            Observation::Uncommitted(EntryId::new(epoch, Index(index)), &[]),
        );
    }
    (0..2).for_each(|partition| observe(partition, Observation::Lost(LostRange { epoch, first, last })));
    let is_awaited = |partition| !connection.positions(Partition(partition)).written.is_empty();
    assert_eq!([0, 1, 2].map(is_awaited), [true, false, true]);
}

#[tokio::test(start_paused = true)]
async fn a_node_names_the_leader_and_lists_as_replicas_only_nodes_that_lead_nothing() {
    let mut connection = connect_to_node();
    assert_eq!(connection.ask("GET foo").await, "-MOVED 12182 ::1:11");
    assert_eq!(connection.ask("MGET foo {foo}2").await, "-MOVED 12182 ::1:11");
    assert!(connection.find(&["MGET", "foo", "bar"].map(Bytes::from)).is_ok());
    connection.ask("READONLY").await;
    assert!(connection.find(&["GET", "foo"].map(Bytes::from)).is_ok());
    assert_eq!(connection.ask("DEL foo").await, "-MOVED 12182 ::1:11");
    assert!(connection.ask("INFO server").await.contains("redis_mode:cluster"));
    let nodes = connection.ask("CLUSTER NODES").await;
    for line in [
        "01 db0:10@0 myself,master",
        "02 ::1:11@0 master",
        "03 db2:12@0 slave",
    ] {
        assert!(nodes.contains(line), "{nodes}");
    }
    let info = connection.ask("CLUSTER INFO").await;
    for part in ["state:fail", "slots_fail:16384 cluster_known_nodes:3"] {
        assert!(info.contains(part), "{info}");
    }
}

/// The former leader has named n1 as its successor, which may still send clients back.
#[tokio::test]
async fn a_node_sends_no_client_to_a_leader_that_its_replica_does_not_follow() {
    let connection = connect_to_node();
    let get = ["GET", "foo"].map(Bytes::from);
    for (leader, is_moved) in [(Some(NodeId(1)), true), (Some(NodeId(0)), false), (None, false)] {
        let leaders = &connection.gateway.nodes.as_ref().unwrap().leaders;
        leaders.update(Partition::of_key(b"foo"), |local| local.leader = leader);
        assert_eq!(connection.find(&get).is_err(), is_moved, "{leader:?}");
    }
}

#[tokio::test]
async fn the_master_is_who_serves_in_the_latest_epoch_and_nodes_that_are_down_come_last() {
    let connection = connect_to_node();
    for (replicas, ports) in [
        ([Some((2, true)), Some((4, false)), Some((3, true))], [12, 10, 11]),
        ([Some((3, true)), None, Some((2, true))], [10, 12, 11]),
        ([None, None, Some((2, false))], [11, 12, 10]),
    ] {
        let status = |(node, replica): (u8, Option<(u64, bool)>)| {
            let (epoch, serving) = replica?;
            let partitions = vec![PartitionStatus {
                serving,
                ..PartitionStatus::example(Partition(3), Epoch(epoch))
            }];
            let (cluster, node, disk_usage) = (ClusterId(1), NodeId(node), Default::default());
            Some(Status {
                cluster,
                node,
                disk_usage,
                partitions,
            })
        };
        let shards = connection.shards(&Vec::from_iter((0..).zip(replicas).map(status)));
        assert_eq!(
            Vec::from_iter(shards[3].servers.iter().map(|server| server.port)),
            ports
        );
        assert_eq!(shards[4].servers[0].port, 11);
    }
}

#[tokio::test]
async fn commands_that_need_no_node_are_answered() {
    let (mut connection, _) = connect(None);
    let loaded = connection.ask("SCRIPT LOAD return").await;
    let exists = format!("SCRIPT EXISTS 0 {}", &loaded[4..]);
    let gateway = Arc::clone(&connection.gateway);
    let [_stays, leaves] = [(); 2].map(|()| GaugeGuard::of(&gateway.statistics.waiting));
    drop(leaves);
    for (command, expected) in [
        ("SCRIPT LOAD (", "-ERR Error compiling"),
        ("SCRIPT FLUSH now", "-ERR syntax"),
        ("SCRIPT FLUSH sync sync", "-ERR"),
        (&exists, "*2 :0 :1"),
        ("SCRIPT FLUSH async", "+OK"),
        (&exists, "*2 :0 :0"),
        (
            "INFO clients",
            "$51 # Clients connected_clients:0 blocked_clients:1",
        ),
        ("COMMAND GETKEYS EVAL s 2 a b c", "*2 $1 a $1 b"),
        ("COMMAND GETKEYS EVAL s 4 a b c d", "*4 $1 a"),
        ("EVAL return 2 a", "-ERR Number of keys"),
        ("EVAL return(7) 0", ":7"),
        ("EVAL_RO return(8) 0", ":8"),
        (&format!("EVAL_RO {WRITES} 0"), "-ERR Write commands"),
        (&format!("EVALSHA_RO {WRITES_SHA1} 0"), "-ERR Write commands"),
        (
            &format!("EVAL #!lua\tflags=no-writes\n{WRITES} 0"),
            "-ERR Write commands",
        ),
        ("EVAL_RO #!lua\nreturn(7) 0", "-ERR Can not execute"),
        (
            "EVAL #!lua\tflags=allow-oom\nerror('no') 0",
            "-ERR user_script:2: no",
        ),
        ("EVALSHA_RO 0 0", "-NOSCRIPT"),
        ("SCRIPT LOAD #!lua", "-ERR Invalid script shebang"),
        ("SCRIPT LOAD #!js\n", "-ERR Unexpected engine"),
        ("SCRIPT LOAD #!lua\tname=a\n", "-ERR Unknown lua shebang option"),
        ("SCRIPT LOAD #!lua\tflags=a\n", "-ERR Unexpected flag"),
        ("KATAKV PIPELINES split", "+OK"),
        ("KATAKV PIPELINES fast", "-ERR pipelines are"),
        ("KATAKV PIPELINES", "$5 split"),
        ("KATAKV PIPELINES ordered", "+OK"),
        ("KATAKV PIPELINES", "$7 ordered"),
        ("KATAKV READS session", "+OK"),
        ("KATAKV READS leader", "+OK"),
        ("CLUSTER KEYSLOT foo", ":12182"),
        ("CLUSTER MYID", "$40 "),
        ("CLUSTER SHARDS", "*1 *4 $5 slots *2 :0 :16383"),
    ] {
        let answer = connection.ask(command).await;
        assert!(answer.starts_with(expected), "{command}: {answer}");
    }
}

#[tokio::test]
async fn the_time_is_that_of_the_nodes_if_they_outvote_this_machine() {
    let (mut connection, _) = connect(None);
    let clock = &connection.gateway.clock;
    (0..3).for_each(|node| clock.hear(NodeId(node), clock.steady_ms(), 7_777_555_000_000));
    assert!(connection.ask("TIME").await.starts_with("*2 $10 7777"));
}

#[tokio::test]
async fn a_transaction_that_may_be_split_has_room_for_each_partition() {
    let large = format!(
        "SET k {}",
        "v".repeat(katakv_core::limits::TRANSACTION_BYTES_MAX * 99 / 100)
    );
    for (is_split, command, most) in [
        (false, "GET k", 1000),
        (true, "GET k", 10_000),
        (false, &large, 1),
        (true, &large, 10),
    ] {
        let (mut connection, _) = connect(None);
        Arc::get_mut(&mut connection.gateway)
            .unwrap()
            .settings
            .split_transactions = is_split;
        connection.ask("MULTI").await;
        for _ in 0..most {
            assert_eq!(connection.ask(command).await, "+QUEUED");
        }
        assert!(connection.ask(command).await.contains("too large"));
        assert!(connection.ask("EXEC").await.starts_with("-EXECABORT"));
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_script_stops_reading_when_its_time_is_up() {
    let (mut connection, _) = connect(None);
    connection.client = connection.client.with_timeout(Duration::ZERO);
    assert_eq!(connection.fork().client.timeout(), Duration::ZERO);
    assert!(connection.ask("EVAL return 1 k").await.starts_with("-TRYAGAIN"));
    assert!(connection.ask("GET k").await.starts_with("-CLUSTERDOWN"));
}

#[tokio::test]
async fn a_setting_switches_off_every_command_on_scripts() {
    let (mut connection, _) = connect(None);
    Arc::get_mut(&mut connection.gateway).unwrap().settings.scripts = false;
    for command in [
        "EVAL return 0",
        "EVAL_RO return 0",
        "EVALSHA 0 0",
        "EVALSHA_RO 0 0",
        "SCRIPT LOAD return",
    ] {
        assert!(
            connection.ask(command).await.contains("`redis.scripts = true`"),
            "{command}"
        );
    }
    assert_eq!(connection.ask("PING").await, "+PONG");
}

/// No node answers.
#[tokio::test(start_paused = true)]
async fn too_many_keys_to_watch_are_refused_before_any_is_read() {
    let (mut connection, _) = connect(None);
    for (count, answer) in [(1000, "-CLUSTERDOWN"), (1001, "-ERR at most 1000")] {
        let keys = String::from_iter((0..count).map(|key| format!(" {key} 0")));
        assert!(connection.ask(&format!("WATCH{keys}")).await.starts_with(answer));
        assert!(connection.watched.is_empty());
    }
}
