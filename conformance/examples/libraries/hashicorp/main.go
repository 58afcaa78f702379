// hashicorp/raft, unchanged, on the kit for Go. LOG=1 writes the library's log to stderr.
//
// Known bugs can hide new ones. `--limit read=barrier` avoids stale-read, `--limit atomic_vote=true` avoids
// torn-vote, and `--limit trailing=10240` avoids snapshot-loop. `--limit fast_path=false` avoids the race of
// https://github.com/hashicorp/raft/pull/701.
package main

import (
	"encoding/json"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	"katakv/kit"
)

var offers = kit.Object{
	"links":      "unordered",
	"replicas":   []int{3, 4, 5},
	"membership": true,
	"actions":    []string{"compact", "transfer"},
	"limits": kit.Object{
		"batch":       []int{64, 1, 2},
		"trailing":    []int{10240, 0, 2},
		"patience":    []int{3, 20},
		"fast_path":   []bool{true, false},
		"read":        []string{"verify", "barrier"},
		"atomic_vote": []bool{false},
	},
}

type limits struct {
	Batch    int
	Trailing uint64
	// The timeout of an RPC.
	RPCTicks int `json:"patience"`
	// Whether heartbeats bypass the main loop, as they do in the library's TCP transport.
	FastPath bool `json:"fast_path"`
	// "barrier": a Barrier for each read. "verify": a Barrier for each term, then VerifyLeader for each read.
	Read string
	// Steers around torn-vote: the disk saves a vote's term together with its candidate.
	AtomicVote bool `json:"atomic_vote"`
}

type replica struct {
	transport
	raft  *raft.Raft
	store store
	// The last term in which a Barrier has succeeded.
	barrierTerm atomic.Uint64
}

func main() { kit.Run(offers, start) }

func start(host *kit.Host, in kit.Start) kit.Node {
	// The very first start only asks for the offers, and lacks our limits.
	chosen := limits{Batch: 1}
	kit.Check(json.Unmarshal(in.Limits, &chosen))
	r := &replica{store: store{Values: map[string]*string{}}}
	r.transport = transport{
		host:     host,
		local:    server(in.ID).Address,
		limits:   chosen,
		incoming: make(chan raft.RPC, 256),
	}

	config := raft.DefaultConfig()
	config.LocalID = server(in.ID).ID
	config.ShutdownOnRemove = false
	config.SnapshotInterval = 1000 * time.Hour
	config.HeartbeatTimeout = 5 * kit.Tick
	config.ElectionTimeout = 5 * kit.Tick
	config.LeaderLeaseTimeout = 5 * kit.Tick
	config.CommitTimeout = kit.Tick
	config.MaxAppendEntries = chosen.Batch
	config.TrailingLogs = chosen.Trailing
	if os.Getenv("LOG") == "" {
		config.Logger = hclog.NewNullLogger()
	}

	d := &disk{atomicVote: chosen.AtomicVote, stable: map[string]string{}, logs: map[uint64]raft.Log{}}
	if !in.Joins {
		var initial raft.Configuration
		for node := range len(in.Peers) + 1 {
			initial.Servers = append(initial.Servers, server(node))
		}
		kit.Check(raft.BootstrapCluster(config, d, d, d, &r.transport, initial))
	}
	for _, text := range in.Records {
		kit.Check(d.write(kit.Decode[record](text)))
	}
	// NewRaft writes only the term that it has just read.
	r.raft = kit.Must(raft.NewRaft(config, &r.store, d, d, d, &r.transport))
	d.host = host
	return r
}

func (r *replica) Put(key, value string) (kit.Position, error) {
	put := r.raft.Apply([]byte(key+"="+value), 0)
	if err := put.Error(); err != nil {
		return kit.Position{}, err
	}
	return put.Response().(kit.Position), nil
}

func (r *replica) Get(key string) (*string, kit.Position, error) {
	err := r.confirmLeadership()
	value, at := r.store.get(key)
	return value, at, err
}

func (r *replica) confirmLeadership() error {
	term := r.leads()
	if r.limits.Read == "verify" && term != 0 && term == r.barrierTerm.Load() {
		if r.raft.VerifyLeader().Error() != nil || r.leads() != term {
			return raft.ErrNotLeader
		}
		return nil
	}
	err := r.raft.Barrier(0).Error()
	if err == nil {
		r.barrierTerm.Store(term)
	}
	return err
}

func (r *replica) Command(command kit.Command) {
	switch {
	case command.Type == "members":
		r.changeMembers(command.Members)
	case command.Name == "compact":
		r.raft.Snapshot()
	case command.Name == "transfer":
		r.raft.LeadershipTransfer()
	}
}

// changeMembers makes one change at a time, and stops at the first that fails.
func (r *replica) changeMembers(wanted []int) {
	old := r.members()
	for _, node := range wanted {
		added := server(node)
		if !slices.Contains(old, node) && r.raft.AddVoter(added.ID, added.Address, 0, 0).Error() != nil {
			return
		}
	}
	for _, node := range old {
		if !slices.Contains(wanted, node) && r.raft.RemoveServer(server(node).ID, 0, 0).Error() != nil {
			return
		}
	}
}

func (r *replica) members() (nodes []int) {
	for _, member := range r.raft.GetConfiguration().Configuration().Servers {
		nodes = append(nodes, number(member.ID))
	}
	return nodes
}

func (r *replica) leads() uint64 {
	if r.raft.State() != raft.Leader {
		return 0
	}
	return kit.Must(strconv.ParseUint(r.raft.Stats()["term"], 10, 64))
}

func (r *replica) Status() kit.Status { return kit.Status{Leads: r.leads(), Members: r.members()} }

func (r *replica) Stop() { r.raft.Shutdown() }
