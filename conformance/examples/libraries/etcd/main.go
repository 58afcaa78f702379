// etcd's Raft library, unchanged, behind the lines of specs/promises.md.
//
// Each Ready that must be synced is one record. Its messages leave after that sync, and the library gives out no further Ready
// until then.
package main

import (
	"encoding/json"
	"io"
	"log"
	"os"

	"go.etcd.io/etcd/raft"
	pb "go.etcd.io/etcd/raft/raftpb"
)

type object = map[string]any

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
	State   pb.HardState
	Entries []pb.Entry
}

type input struct {
	Seq, ID  uint64
	Type     string
	Records  []record
	Message  message
	Requests []request
	Limits   struct {
		Window           int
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
	Offers   object   `json:"offers,omitempty"`
}

// The three members are fixed, so no entry names them.
type storage struct{ *raft.MemoryStorage }

func (s storage) InitialState() (pb.HardState, pb.ConfState, error) {
	state, _, err := s.MemoryStorage.InitialState()
	return state, pb.ConfState{Voters: []uint64{1, 2, 3}}, err
}

type replica struct {
	node    *raft.RawNode
	storage storage
	// The Ready whose record is not synced yet.
	unsynced *raft.Ready
	// The puts that this life has proposed.
	proposed map[uint64]bool
	values   map[string]*string
	applied  position
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func start(in input) *replica {
	r := &replica{storage: storage{raft.NewMemoryStorage()}, proposed: map[uint64]bool{}, values: map[string]*string{}}
	for _, record := range in.Records {
		r.store(record)
	}
	node, err := raft.NewRawNode(&raft.Config{
		ID:              in.ID + 1,
		HeartbeatTick:   1,
		ElectionTick:    4,
		Storage:         r.storage,
		MaxInflightMsgs: in.Limits.Window,
		MaxSizePerMsg:   in.Limits.MaxSizePerMsg,
		PreVote:         in.Limits.PreVote,
		CheckQuorum:     in.Limits.QuorumHeartbeats > 0,
		Logger:          &raft.DefaultLogger{Logger: log.New(os.Stderr, "", 0)},
	})
	check(err)
	r.node = node
	return r
}

func (r *replica) store(record record) {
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
		check(r.node.Step(in.Message.Body))
	case "timeout":
		// Only a leader gets ticks. A follower would draw its timeout from the library's own random numbers.
		if hasLed {
			r.node.Tick()
		} else {
			check(r.node.Campaign())
		}
	case "synced":
		r.advance(*r.unsynced, out)
		r.unsynced = nil
	case "requests":
		for _, request := range in.Requests {
			r.request(request, out)
		}
	}
	for r.unsynced == nil && r.node.HasReady() {
		if ready := r.node.Ready(); ready.MustSync {
			out.Records = []record{{ready.HardState, ready.Entries}}
			r.unsynced = &ready
		} else {
			r.advance(ready, out)
		}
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

func (r *replica) request(request request, out *answer) {
	reply := object{"id": request.ID}
	switch {
	case request.Type == "put":
		data, err := json.Marshal(request)
		check(err)
		if r.leads() && r.node.Propose(data) == nil {
			r.proposed[request.ID] = true
			return
		}
		reply["type"] = "not_leader"
	// A session has seen committed entries alone, so none of them is ever lost.
	case request.Seen.Index > r.applied.Index:
		reply["type"] = "not_caught_up"
	default:
		reply["type"], reply["value"], reply["at"] = "value", r.values[request.Key], r.applied
	}
	out.Replies = append(out.Replies, reply)
}

// Does what a Ready asks for, once its record is durable.
func (r *replica) advance(ready raft.Ready, out *answer) {
	r.store(record{ready.HardState, ready.Entries})
	for _, body := range ready.Messages {
		out.Messages = append(out.Messages, object{"to": body.To - 1, "message": message{body.Type.String(), body}})
	}
	for _, entry := range ready.CommittedEntries {
		r.applied = position{entry.Term, entry.Index}
		// The first entry of a leader is empty.
		if len(entry.Data) > 0 {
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
			out.Offers = object{"levels": []string{"quorum"}, "limits": object{"max_size_per_msg": []int{0, 200, 1 << 20}}}
		}
		r.step(in, &out)
		check(answers.Encode(out))
	}
}
