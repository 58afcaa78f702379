//go:debug asynctimerchan=0

// Bugs of hashicorp/raft, through its public API, with its default settings and its in-memory stores.
// synctest supplies the clock. Each Bug test fails, and its Control passes.
package standalone

import (
	"errors"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

func TestStaleReadBug(t *testing.T)     { run(t, staleRead, true) }
func TestStaleReadControl(t *testing.T) { run(t, staleRead, false) }

// Replies to requests that were sent before VerifyLeader was called confirm a deposed leader.
func staleRead(t *testing.T, nodes []*node, repliesArrive bool) {
	for _, n := range nodes {
		n.start(t)
	}
	time.Sleep(time.Minute)
	for nodes[0].State() != raft.Leader {
		nodes = append(nodes[1:], nodes[0])
		time.Sleep(time.Second)
	}
	old, next := nodes[0], nodes[1]
	require(t, old.Apply([]byte("old"), 0).Error())
	time.Sleep(time.Second)

	// The followers' replies take 250 ms. Meanwhile the leadership moves, and the old leader is not told.
	release := make(chan struct{})
	old.link.beforeReply.Store(func() error {
		<-release
		if !repliesArrive {
			return errors.New("lost")
		}
		return nil
	})
	time.Sleep(250 * time.Millisecond)
	next.link.Disconnect(old.Address)
	old.LeadershipTransferToServer(next.ID, next.Address)
	synctest.Wait()
	require(t, next.Apply([]byte("new"), 0).Error())

	verified := old.VerifyLeader()
	synctest.Wait()
	close(release)
	if verified.Error() == nil {
		t.Errorf(`BUG: after "new" was acknowledged, a verified leader has %q`, old.state.value.Load())
	}
}

func TestTornVoteBug(t *testing.T)     { run(t, tornVote, true) }
func TestTornVoteControl(t *testing.T) { run(t, tornVote, false) }

// After a crash between the two writes of a vote, the candidate of an earlier term has the vote, whatever
// its log. Only the voter runs. The test sends the requests of the two other nodes.
func tornVote(t *testing.T, nodes []*node, crashesBetweenWrites bool) {
	voter, stale, current := nodes[0], nodes[1], nodes[2]
	voter.start(t)
	if !stale.asksForVote(t, voter, 2, bootstrapEntry) {
		t.Fatal("the first vote is refused")
	}

	// The other node wins term 3 without the voter, and commits an entry with the voter alone.
	entry := raft.Log{Index: 2, Term: 3, Data: []byte("committed")}
	if !current.appends(t, voter, bootstrapEntry, entry) {
		t.Fatal("the entry is refused")
	}

	// That node campaigns again, and the voter crashes during or after its vote.
	voter.disk.losesCandidate.Store(crashesBetweenWrites)
	current.asksForVote(t, voter, 4, entry)
	require(t, voter.Shutdown().Error())
	voter.disk.losesCandidate.Store(false)
	voter.start(t)

	if stale.asksForVote(t, voter, 4, bootstrapEntry) {
		t.Error("BUG: a candidate that lacks a committed entry has a majority")
	}
}

func TestSnapshotLoopBug(t *testing.T)     { run(t, snapshotLoop, true) }
func TestSnapshotLoopControl(t *testing.T) { run(t, snapshotLoop, false) }

// A follower keeps an entry that conflicts with the snapshot that it has installed. So it refuses the next
// append, and the leader can only send the snapshot again. Only the follower runs. The test stands for a
// leader that has compacted its log past the conflict, as it does once that is TrailingLogs entries old.
func snapshotLoop(t *testing.T, nodes []*node, hasConflict bool) {
	follower, deposed, leader := nodes[0], nodes[1], nodes[2]
	follower.start(t)
	if hasConflict && !deposed.appends(t, follower, bootstrapEntry, raft.Log{Index: 2, Term: 2}) {
		t.Fatal("the entry is refused")
	}

	compacted := raft.Log{Index: 2, Term: 3}
	var reply raft.InstallSnapshotResponse
	require(t, leader.link.InstallSnapshot(follower.ID, follower.Address, &raft.InstallSnapshotRequest{
		RPCHeader:          header,
		SnapshotVersion:    raft.SnapshotVersionMax,
		Term:               3,
		Leader:             []byte(leader.Address),
		LastLogIndex:       compacted.Index,
		LastLogTerm:        compacted.Term,
		Configuration:      raft.EncodeConfiguration(follower.GetConfiguration().Configuration()),
		ConfigurationIndex: bootstrapEntry.Index,
	}, &reply, strings.NewReader("")))
	if !reply.Success {
		t.Fatal("the snapshot is refused")
	}

	if !leader.appends(t, follower, compacted, raft.Log{Index: 3, Term: 3}) {
		t.Error("BUG: the follower refuses the entry after its snapshot")
	}
}

var (
	bootstrapEntry = raft.Log{Index: 1, Term: 1}
	header         = raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
)

type node struct {
	raft.Server
	*raft.Raft
	link  link
	disk  disk
	state register
}

// run gives the scenario three bootstrapped nodes that have not started.
func run(t *testing.T, scenario func(*testing.T, []*node, bool), triggersBug bool) {
	synctest.Test(t, func(t *testing.T) {
		var nodes []*node
		var members raft.Configuration
		for _, name := range []raft.ServerAddress{"a", "b", "c"} {
			n := &node{Server: raft.Server{ID: raft.ServerID(name), Address: name}}
			_, n.link.InmemTransport = raft.NewInmemTransport(name)
			n.disk.InmemStore = raft.NewInmemStore()
			nodes = append(nodes, n)
			members.Servers = append(members.Servers, n.Server)
		}
		for _, n := range nodes {
			snapshots := raft.NewInmemSnapshotStore()
			require(t, raft.BootstrapCluster(n.config(), &n.disk, &n.disk, snapshots, &n.link, members))
			for _, peer := range nodes {
				n.link.Connect(peer.Address, peer.link.InmemTransport)
			}
		}
		scenario(t, nodes, triggersBug)
	})
}

func require(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *node) config() *raft.Config {
	config := raft.DefaultConfig()
	config.LocalID = n.ID
	config.LogOutput = io.Discard
	return config
}

func (n *node) start(t *testing.T) {
	snapshots := raft.NewInmemSnapshotStore()
	started, err := raft.NewRaft(n.config(), &n.state, &n.disk, &n.disk, snapshots, &n.link)
	require(t, err)
	n.Raft = started
	t.Cleanup(func() {
		started.Shutdown()
		time.Sleep(time.Minute) // synctest wants all goroutines to end.
	})
}

func (n *node) asksForVote(t *testing.T, voter *node, term uint64, last raft.Log) bool {
	var reply raft.RequestVoteResponse
	require(t, n.link.RequestVote(voter.ID, voter.Address, &raft.RequestVoteRequest{
		RPCHeader:    header,
		Term:         term,
		Candidate:    []byte(n.Address),
		LastLogIndex: last.Index,
		LastLogTerm:  last.Term,
	}, &reply))
	return reply.Granted
}

func (n *node) appends(t *testing.T, follower *node, previous, entry raft.Log) bool {
	var reply raft.AppendEntriesResponse
	require(t, n.link.AppendEntries(follower.ID, follower.Address, &raft.AppendEntriesRequest{
		RPCHeader:    header,
		Term:         entry.Term,
		Leader:       []byte(n.Address),
		PrevLogEntry: previous.Index,
		PrevLogTerm:  previous.Term,
		Entries:      []*raft.Log{&entry},
	}, &reply))
	return reply.Success
}

type register struct {
	raft.FSM
	value atomic.Value
}

func (r *register) Apply(log *raft.Log) any     { return r.value.Swap(string(log.Data)) }
func (r *register) Restore(io.ReadCloser) error { return nil }

type disk struct {
	*raft.InmemStore
	losesCandidate atomic.Bool
}

func (d *disk) Set(key, value []byte) error {
	if string(key) == "LastVoteCand" && d.losesCandidate.Load() {
		return errors.New("the power is off")
	}
	return d.InmemStore.Set(key, value)
}

// link can delay or lose the replies to appends and heartbeats.
type link struct {
	*raft.InmemTransport
	beforeReply atomic.Value
}

func (l *link) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (l *link) AppendEntries(
	id raft.ServerID, to raft.ServerAddress,
	request *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse,
) error {
	err := l.InmemTransport.AppendEntries(id, to, request, reply)
	if hook, isSet := l.beforeReply.Load().(func() error); isSet && err == nil {
		return hook()
	}
	return err
}
