package main

import (
	"encoding/json"
	"io"
	"strings"
	"sync"

	"github.com/hashicorp/raft"
	"katakv/kit"
)

// store is the replicated state machine. A command is "key=value".
type store struct {
	lock    sync.Mutex
	Applied kit.Position
	Values  map[string]*string
}

func (s *store) get(key string) (*string, kit.Position) {
	s.lock.Lock()
	defer s.lock.Unlock()
	return s.Values[key], s.Applied
}

func (s *store) Apply(log *raft.Log) any {
	s.lock.Lock()
	defer s.lock.Unlock()
	key, value, _ := strings.Cut(string(log.Data), "=")
	s.Values[key] = &value
	s.Applied = kit.Position{Epoch: log.Term, Index: log.Index}
	return s.Applied
}

func (s *store) Restore(from io.ReadCloser) error {
	s.lock.Lock()
	defer s.lock.Unlock()
	clear(s.Values)
	return json.NewDecoder(from).Decode(s)
}

func (s *store) Snapshot() (raft.FSMSnapshot, error) { return image(kit.Encode(s)), nil }

type image []byte

func (i image) Release() {}

// Persist leaves it to the library to close the sink.
func (i image) Persist(to raft.SnapshotSink) error {
	_, err := to.Write(i)
	return err
}
