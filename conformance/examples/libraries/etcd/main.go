// etcd's Raft library, unchanged, behind the lines of specs/your-code/your-node.md.
//
// Each Ready that must be synced is one record. Its messages leave after that sync, and the library gives out no further Ready
// until then.
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"
	"strconv"

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

type object = map[string]any

var offers = object{
	"levels":     []string{"quorum"},
	"reads":      "linearizable",
	"replicas":   []int{3, 3, 4, 5},
	"membership": true,
	"actions":    []string{"compact", "transfer"},
	"limits": object{
		"max_size_per_msg": []int{0, 200, 1 << 20},
		"read_index":       []bool{true},
		"joint":            []bool{false, true},
	},
}

type position struct {
	Epoch uint64 `json:"epoch"`
	Index uint64 `json:"index"`
}

type request struct {
	Type, Key, Value string
	ID               uint64
	Seen             position
}

// The library's type of a message is a number. Its name is for the pictures.
type message struct {
	Name string     `json:"type"`
	Body pb.Message `json:"body"`
}

type record struct {
	State    pb.HardState
	Entries  []pb.Entry
	Snapshot *pb.Snapshot `json:",omitempty"`
}

type input struct {
	Seq, ID        uint64
	Type, Name     string
	Count          int
	Joins          bool
	Peers, Members []uint64
	Records        []record
	Message        message
	Requests       []request
	Limits         struct {
		Window           int
		ReadIndex        bool `json:"read_index"`
		Joint            bool
		MaxSizePerMsg    uint64 `json:"max_size_per_msg"`
		PreVote          bool   `json:"pre_vote"`
		QuorumHeartbeats int    `json:"quorum_heartbeats"`
	}
}

type answer struct {
	Seq      uint64   `json:"seq"`
	Records  []record `json:"records"`
	Messages []object `json:"messages"`
	Replies  []object `json:"replies"`
	Timer    string   `json:"timer,omitempty"`
	Leads    uint64   `json:"leads,omitempty"`
	Members  []uint64 `json:"members"`
	Offers   object   `json:"offers,omitempty"`
}

// No entry names the first members, so the storage does until it has a snapshot.
type storage struct {
	*raft.MemoryStorage
	replica *replica
}

func (s storage) InitialState() (pb.HardState, pb.ConfState, error) {
	state, _, err := s.MemoryStorage.InitialState()
	return state, s.replica.members, err
}

// A new member refuses a snapshot from before it was added, so each one is of the applied state.
func (s storage) Snapshot() (pb.Snapshot, error) {
	r := s.replica
	data, err := json.Marshal(r.values)
	metadata := pb.SnapshotMetadata{ConfState: r.members, Index: r.applied.Index, Term: r.applied.Epoch}
	return pb.Snapshot{Data: data, Metadata: metadata}, err
}

// A get that is answered once this index is applied.
type read struct {
	index uint64
	get   request
}

type replica struct {
	node    *raft.RawNode
	config  raft.Config
	storage storage
	// Whether gets use the library's ReadIndex, and whether several members may change at once.
	usesReadIndex, usesJoint bool
	// How many records are not synced yet, and the Ready that waits for the last of them.
	records  int
	unsynced *raft.Ready
	// The puts that this life has proposed.
	proposed map[uint64]bool
	// The gets that wait for their read index, by their context; and those that have it.
	unconfirmed map[string][]request
	reads       []read
	values      map[string]*string
	members     pb.ConfState
	applied     position
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func start(in input) *replica {
	r := &replica{
		usesReadIndex: in.Limits.ReadIndex,
		usesJoint:     in.Limits.Joint,
		proposed:      map[uint64]bool{},
		unconfirmed:   map[string][]request{},
		values:        map[string]*string{},
	}
	r.storage = storage{raft.NewMemoryStorage(), r}
	if !in.Joins {
		r.members.Voters = []uint64{in.ID + 1}
	}
	for _, peer := range in.Peers {
		r.members.Voters = append(r.members.Voters, peer+1)
	}
	for _, record := range in.Records {
		r.store(record)
	}
	r.config = raft.Config{
		ID:              in.ID + 1,
		HeartbeatTick:   1,
		ElectionTick:    4,
		Storage:         r.storage,
		MaxInflightMsgs: in.Limits.Window,
		MaxSizePerMsg:   in.Limits.MaxSizePerMsg,
		PreVote:         in.Limits.PreVote,
		CheckQuorum:     in.Limits.QuorumHeartbeats > 0,
		Logger:          &raft.DefaultLogger{Logger: log.New(os.Stderr, "", 0)},
	}
	r.boot()
	return r
}

func (r *replica) boot() {
	r.config.Applied = r.applied.Index
	node, err := raft.NewRawNode(&r.config)
	check(err)
	r.node = node
}

func (r *replica) voters() map[uint64]struct{} { return r.node.Status().Config.Voters.IDs() }

// The record has the whole hard state, because Readys that only raise the commit index are not written.
func (r *replica) recordOf(ready raft.Ready) record {
	result := record{State: ready.HardState, Entries: ready.Entries}
	if raft.IsEmptyHardState(result.State) {
		result.State, _, _ = r.storage.InitialState()
	}
	if !raft.IsEmptySnap(ready.Snapshot) {
		result.Snapshot = &ready.Snapshot
	}
	return result
}

func (r *replica) store(record record) {
	if snapshot := record.Snapshot; snapshot != nil {
		check(r.storage.ApplySnapshot(*snapshot))
		r.values = nil
		check(json.Unmarshal(snapshot.Data, &r.values))
		r.members = snapshot.Metadata.ConfState
		r.applied = position{snapshot.Metadata.Term, snapshot.Metadata.Index}
	}
	check(r.storage.Append(record.Entries))
	if !raft.IsEmptyHardState(record.State) {
		check(r.storage.SetHardState(record.State))
	}
}

func (r *replica) leads() bool { return r.node.BasicStatus().RaftState == raft.StateLeader }

func (r *replica) step(in input, out *answer) {
	before, hasLed := r.node.BasicStatus(), r.leads()
	switch in.Type {
	case "message":
		// The library refuses the replies of removed members.
		_ = r.node.Step(in.Message.Body)
	case "timeout":
		// Only a leader gets ticks. A follower would draw its timeout from the library's own random numbers.
		if hasLed {
			r.node.Tick()
		} else {
			for tick := 0; tick < r.config.ElectionTick; tick++ {
				r.node.TickQuiesced()
			}
			check(r.node.Campaign())
		}
	case "synced":
		r.records -= in.Count
		if r.records == 0 && r.unsynced != nil {
			r.advance(*r.unsynced, out)
			r.unsynced = nil
		}
	case "requests":
		r.request(in.Requests, out)
	case "members":
		r.change(in.Members)
	case "action":
		if in.Name == "compact" {
			r.compact(out)
		} else if hasLed {
			r.node.TransferLeader(r.members.Voters[int(in.Seq)%len(r.members.Voters)])
		}
	}
	for r.unsynced == nil && r.node.HasReady() {
		if ready := r.node.Ready(); ready.MustSync || !raft.IsEmptySnap(ready.Snapshot) {
			out.Records = append(out.Records, r.recordOf(ready))
			r.unsynced = &ready
		} else {
			r.advance(ready, out)
		}
	}
	r.records += len(out.Records)
	r.answerGets(out)
	voters := r.voters()
	for id := range voters {
		out.Members = append(out.Members, id-1)
	}
	// The library leaves it to its user to stop a leader that is removed.
	if _, isVoter := voters[r.config.ID]; !isVoter && r.leads() && r.unsynced == nil {
		r.boot()
	}
	after, body := r.node.BasicStatus(), in.Message.Body
	isDue := in.Type == "start" || in.Type == "timeout" || hasLed != r.leads()
	hearsLeader := in.Type == "message" && body.From == after.Lead && body.Term == after.Term
	if r.leads() {
		out.Leads = after.Term
		if isDue {
			out.Timer = "heartbeat"
		}
	} else if isDue || hearsLeader || after.Vote != before.Vote {
		out.Timer = "election"
	}
}

func (r *replica) request(requests []request, out *answer) {
	context := strconv.FormatUint(requests[0].ID, 10)
	for _, request := range requests {
		data, err := json.Marshal(request)
		check(err)
		switch {
		case request.Type == "get" && r.usesReadIndex:
			r.unconfirmed[context] = append(r.unconfirmed[context], request)
		case request.Type == "get":
			r.reads = append(r.reads, read{0, request})
		case r.leads() && r.node.Propose(data) == nil:
			r.proposed[request.ID] = true
		default:
			out.Replies = append(out.Replies, object{"id": request.ID, "type": "not_leader"})
		}
	}
	if r.unconfirmed[context] != nil {
		r.node.ReadIndex([]byte(context))
	}
}

func (r *replica) answerGets(out *answer) {
	var waiting []read
	for _, read := range r.reads {
		switch get := read.get; {
		case read.index > r.applied.Index:
			waiting = append(waiting, read)
		// A session has seen committed entries alone, so none of them is ever lost.
		case get.Seen.Index > r.applied.Index:
			out.Replies = append(out.Replies, object{"id": get.ID, "type": "not_caught_up"})
		default:
			reply := object{"id": get.ID, "type": "value", "value": r.values[get.Key], "at": r.applied}
			out.Replies = append(out.Replies, reply)
		}
	}
	r.reads = waiting
}

// For more than one change, the library goes through a joint configuration.
func (r *replica) change(wanted []uint64) {
	var changes []pb.ConfChangeSingle
	unwanted := r.voters()
	for _, id := range wanted {
		if _, isVoter := unwanted[id+1]; !isVoter {
			changes = append(changes, pb.ConfChangeSingle{Type: pb.ConfChangeAddNode, NodeID: id + 1})
		}
		delete(unwanted, id+1)
	}
	for _, id := range r.members.Voters {
		if _, isUnwanted := unwanted[id]; isUnwanted {
			changes = append(changes, pb.ConfChangeSingle{Type: pb.ConfChangeRemoveNode, NodeID: id})
		}
	}
	if !r.leads() || len(changes) == 0 {
		return
	}
	if !r.usesJoint {
		changes = changes[:1]
	}
	// The library refuses during a transfer.
	_ = r.node.ProposeConfChange(pb.ConfChangeV2{Changes: changes})
}

func (r *replica) compact(out *answer) {
	first, _ := r.storage.FirstIndex()
	last, _ := r.storage.LastIndex()
	if r.unsynced != nil || r.applied.Index < first {
		return
	}
	snapshot, err := r.storage.Snapshot()
	check(err)
	later, err := r.storage.Entries(r.applied.Index+1, last+1, 1<<30)
	check(err)
	record := r.recordOf(raft.Ready{Snapshot: snapshot, Entries: later})
	r.store(record)
	out.Records = append(out.Records, record)
}

// Does what a Ready asks for, once its record is durable.
func (r *replica) advance(ready raft.Ready, out *answer) {
	r.store(r.recordOf(ready))
	for _, state := range ready.ReadStates {
		for _, get := range r.unconfirmed[string(state.RequestCtx)] {
			r.reads = append(r.reads, read{state.Index, get})
		}
		delete(r.unconfirmed, string(state.RequestCtx))
	}
	for _, body := range ready.Messages {
		out.Messages = append(out.Messages, object{"to": body.To - 1, "message": message{body.Type.String(), body}})
		if body.Type == pb.MsgSnap {
			r.node.ReportSnapshot(body.To, raft.SnapshotFinish)
		}
	}
	for _, entry := range ready.CommittedEntries {
		if entry.Type == pb.EntryConfChangeV2 {
			var change pb.ConfChangeV2
			check(change.Unmarshal(entry.Data))
			r.members = *r.node.ApplyConfChange(change)
		}
		r.applied = position{entry.Term, entry.Index}
		// The first entry of a leader is empty.
		if entry.Type == pb.EntryNormal && len(entry.Data) > 0 {
			var put request
			check(json.Unmarshal(entry.Data, &put))
			r.values[put.Key] = &put.Value
			if r.proposed[put.ID] {
				out.Replies = append(out.Replies, object{"id": put.ID, "type": "written", "at": r.applied})
			}
		}
	}
	r.node.Advance(ready)
}

func main() {
	var r *replica
	lines, answers := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var in input
		err := lines.Decode(&in)
		if err == io.EOF {
			return
		}
		check(err)
		out := answer{Seq: in.Seq}
		if in.Type == "start" {
			r = start(in)
			out.Offers = offers
		}
		r.step(in, &out)
		check(answers.Encode(out))
	}
}
