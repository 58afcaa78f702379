package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"sync"

	"github.com/hashicorp/raft"
	"katakv/kit"
)

// record is one atomic write, like one transaction of raft-boltdb.
type record struct {
	Set      map[string]string `json:",omitempty"`
	Logs     []*raft.Log       `json:",omitempty"`
	Delete   *[2]uint64        `json:",omitempty"`
	Snapshot *snapshot         `json:",omitempty"`
}

type snapshot struct {
	Meta raft.SnapshotMeta
	Data json.RawMessage
}

// disk is the StableStore, LogStore and SnapshotStore. A write becomes visible once it is durable.
type disk struct {
	host       *kit.Host // Nil during startup, whose writes are repeated by every incarnation.
	atomicVote bool
	voteTerm   string // With atomicVote, the term that waits for its candidate.

	lock      sync.Mutex
	stable    map[string]string
	logs      map[uint64]raft.Log
	snapshots []*snapshot
}

func (d *disk) write(r record) error {
	if d.host != nil {
		d.host.Sync(r)
	}
	d.lock.Lock()
	defer d.lock.Unlock()
	switch {
	case r.Set != nil:
		maps.Copy(d.stable, r.Set)
	case r.Delete != nil:
		for index := r.Delete[0]; index <= r.Delete[1]; index++ {
			delete(d.logs, index)
		}
	case r.Snapshot != nil:
		d.snapshots = append(d.snapshots, r.Snapshot)
	default:
		for _, log := range r.Logs {
			d.logs[log.Index] = *log
		}
	}
	return nil
}

func (d *disk) Set(key, value []byte) error {
	values := map[string]string{string(key): string(value)}
	if d.atomicVote && string(key) == "LastVoteTerm" {
		d.voteTerm = string(value)
		return nil
	}
	if d.atomicVote && string(key) == "LastVoteCand" {
		values["LastVoteTerm"] = d.voteTerm
	}
	return d.write(record{Set: values})
}

// Get must return nil, and not an empty slice, for a missing key.
func (d *disk) Get(key []byte) ([]byte, error) {
	d.lock.Lock()
	defer d.lock.Unlock()
	return append([]byte(nil), d.stable[string(key)]...), nil
}

func (d *disk) SetUint64(key []byte, value uint64) error { return d.Set(key, kit.Encode(value)) }

func (d *disk) GetUint64(key []byte) (uint64, error) {
	return strconv.ParseUint(cmp.Or(string(kit.Must(d.Get(key))), "0"), 10, 64)
}

func (d *disk) indexes() []uint64 {
	d.lock.Lock()
	defer d.lock.Unlock()
	if len(d.logs) == 0 {
		return []uint64{0}
	}
	return slices.Collect(maps.Keys(d.logs))
}

func (d *disk) FirstIndex() (uint64, error)      { return slices.Min(d.indexes()), nil }
func (d *disk) LastIndex() (uint64, error)       { return slices.Max(d.indexes()), nil }
func (d *disk) StoreLog(log *raft.Log) error     { return d.StoreLogs([]*raft.Log{log}) }
func (d *disk) StoreLogs(logs []*raft.Log) error { return d.write(record{Logs: logs}) }

func (d *disk) DeleteRange(first, last uint64) error {
	return d.write(record{Delete: &[2]uint64{first, last}})
}

func (d *disk) GetLog(index uint64, into *raft.Log) error {
	d.lock.Lock()
	defer d.lock.Unlock()
	log, found := d.logs[index]
	if !found {
		return raft.ErrLogNotFound
	}
	*into = log
	return nil
}

func (d *disk) Create(
	version raft.SnapshotVersion, index, term uint64,
	members raft.Configuration, membersIndex uint64, _ raft.Transport,
) (raft.SnapshotSink, error) {
	return &sink{disk: d, meta: raft.SnapshotMeta{
		Version:            version,
		ID:                 fmt.Sprintf("%d-%d", term, index),
		Index:              index,
		Term:               term,
		Configuration:      members,
		ConfigurationIndex: membersIndex,
	}}, nil
}

// List returns the newest snapshot first, in the order of the library's FileSnapshotStore.
func (d *disk) List() ([]*raft.SnapshotMeta, error) {
	d.lock.Lock()
	defer d.lock.Unlock()
	var list []*raft.SnapshotMeta
	for _, s := range d.snapshots {
		list = append(list, &s.Meta)
	}
	slices.SortStableFunc(list, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Term, a.Term), cmp.Compare(b.Index, a.Index))
	})
	return list, nil
}

func (d *disk) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	d.lock.Lock()
	defer d.lock.Unlock()
	s := d.snapshots[slices.IndexFunc(d.snapshots, func(s *snapshot) bool { return s.Meta.ID == id })]
	return &s.Meta, io.NopCloser(bytes.NewReader(s.Data)), nil
}

type sink struct {
	bytes.Buffer
	disk *disk
	meta raft.SnapshotMeta
}

func (s *sink) ID() string    { return s.meta.ID }
func (s *sink) Cancel() error { return nil }

func (s *sink) Close() error {
	s.meta.Size = int64(s.Len())
	return s.disk.write(record{Snapshot: &snapshot{s.meta, s.Bytes()}})
}
