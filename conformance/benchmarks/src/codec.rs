//! How fast the codec is: encoded bytes per second of an `Append` of 64 puts of 256 bytes.
//!
//! The leader encodes each entry for its log and for each follower. Each follower decodes it, and encodes it
//! for its own log. If the codec were slower than the disk, group commit would wait for it.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use katakv_codec as codec;
use katakv_core::{Bytes, Entry, EntryId, Epoch, Index, Message, Op, Partition, Payload};
use katakv_wire::wire::PeerFrame;
use std::hint::black_box;

const ENTRIES: u64 = 64;
const VALUE_BYTES: usize = 256;

fn append() -> PeerFrame {
    let entry = |index| Entry {
        id: EntryId::new(Epoch(3), Index(index)),
        payload: Payload::Op(Op::Put {
            key: Bytes::from(format!("key-{index:08}").as_str()),
            value: Bytes::from(vec![b'v'; VALUE_BYTES]),
        }),
    };
    let before = 1000;
    let entries: Vec<Entry> = (before + 1..=before + ENTRIES).map(entry).collect();
    PeerFrame {
        partition: Partition(0),
        message: Message::Append {
            epoch: Epoch(3),
            prev: EntryId::new(Epoch(3), Index(before)),
            commit: Index(before),
            entries: entries.into(),
            durable: Index::ZERO,
        },
        spans: Vec::new(),
    }
}

fn encode_and_decode(criterion: &mut Criterion) {
    let frame = append();
    let bytes = codec::encode(&frame);
    let mut group = criterion.benchmark_group("codec");
    group.throughput(Throughput::Bytes(bytes.len() as u64));
    group.bench_function("encode_append_of_64", |bencher| {
        bencher.iter(|| codec::encode(black_box(&frame)));
    });
    group.bench_function("decode_append_of_64", |bencher| {
        bencher.iter(|| codec::decode::<PeerFrame>(black_box(&bytes)).expect("it was encoded just now"));
    });
    group.finish();
}

criterion_group!(benches, encode_and_decode);
criterion_main!(benches);
