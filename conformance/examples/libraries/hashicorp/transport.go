package main

import (
	"bytes"
	"encoding/json"
	"io"
	"strconv"
	"time"

	"github.com/hashicorp/raft"
	"katakv/kit"
)

type (
	id      = raft.ServerID
	address = raft.ServerAddress
)

func server(node int) raft.Server {
	return raft.Server{ID: id(strconv.Itoa(node)), Address: address(strconv.Itoa(node))}
}

func number(of id) int { return kit.Must(strconv.Atoi(string(of))) }

// transport makes the library's RPCs through the kit. Appends are not pipelined.
type transport struct {
	host      *kit.Host
	local     address
	limits    limits
	incoming  chan raft.RPC
	heartbeat func(raft.RPC)
}

type snapshotRequest struct {
	*raft.InstallSnapshotRequest
	Data json.RawMessage
}

func (t *transport) Consumer() <-chan raft.RPC                  { return t.incoming }
func (t *transport) LocalAddr() address                         { return t.local }
func (t *transport) EncodePeer(_ id, peer address) []byte       { return []byte(peer) }
func (t *transport) DecodePeer(text []byte) address             { return address(text) }
func (t *transport) SetHeartbeatHandler(handler func(raft.RPC)) { t.heartbeat = handler }

func (t *transport) call(to id, kind string, request, reply any) error {
	return t.host.Call(number(to), kind, request, reply, time.Duration(t.limits.RPCTicks)*kit.Tick)
}

func (t *transport) AppendEntriesPipeline(id, address) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *transport) AppendEntries(
	to id, _ address, request *raft.AppendEntriesRequest, reply *raft.AppendEntriesResponse,
) error {
	if request.PrevLogEntry == 0 && len(request.Entries) == 0 && request.LeaderCommitIndex == 0 {
		return t.call(to, "heartbeat", request, reply)
	}
	return t.call(to, "append", request, reply)
}

func (t *transport) RequestVote(
	to id, _ address, request *raft.RequestVoteRequest, reply *raft.RequestVoteResponse,
) error {
	return t.call(to, "vote", request, reply)
}

func (t *transport) TimeoutNow(
	to id, _ address, request *raft.TimeoutNowRequest, reply *raft.TimeoutNowResponse,
) error {
	return t.call(to, "timeout_now", request, reply)
}

func (t *transport) InstallSnapshot(
	to id, _ address, request *raft.InstallSnapshotRequest, reply *raft.InstallSnapshotResponse,
	data io.Reader,
) error {
	return t.call(to, "snapshot", snapshotRequest{request, kit.Must(io.ReadAll(data))}, reply)
}

func (t *transport) Serve(_ int, kind string, body []byte) any {
	replied := make(chan raft.RPCResponse, 1)
	rpc := raft.RPC{RespChan: replied}
	switch kind {
	case "append", "heartbeat":
		rpc.Command = kit.Decode[*raft.AppendEntriesRequest](body)
	case "vote":
		rpc.Command = kit.Decode[*raft.RequestVoteRequest](body)
	case "timeout_now":
		rpc.Command = kit.Decode[*raft.TimeoutNowRequest](body)
	case "snapshot":
		request := kit.Decode[snapshotRequest](body)
		rpc.Command = request.InstallSnapshotRequest
		rpc.Reader = bytes.NewReader(request.Data)
	}
	if kind == "heartbeat" && t.limits.FastPath {
		t.heartbeat(rpc)
	} else {
		t.incoming <- rpc
	}
	if reply := kit.Await(t.host, replied); reply.Error == nil {
		return reply.Response
	}
	return nil
}
