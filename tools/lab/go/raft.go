// Your Raft server. It acts through Send, Save, Apply and Install (shim.go).
// Only the exported fields of a struct are sent or saved.
package main

import (
	"encoding/json"
	"time"
)

const (
	heartbeat          = 50 * time.Millisecond
	electionTimeoutMin = 250 * time.Millisecond
	electionTimeoutMax = 500 * time.Millisecond
)

type Raft struct {
	// TODO lab 1: the state of Figure 2.
}

// OnStart says that this is server me of 0 .. count-1. state is what was saved last, or nil.
func (r *Raft) OnStart(me, count int, state json.RawMessage, snapshot string) {
	// TODO lab 3: restore the state here, and save it wherever it changes.
}

// Status returns the current term, and whether this server is the leader.
func (r *Raft) Status() (int, bool) {
	return 0, false // TODO lab 1: return the real values.
}

// DescribeState returns what the grader draws on the timeline. The grader names a broken rule as
// soon as it shows here.
func (r *Raft) DescribeState() LabState {
	return LabState{} // TODO lab 1: set Role and Vote; in lab 2, Commit and Log; in lab 4, Base.
}

// OnTick runs after every frame, and at least every 10 ms. For your timers, use LabNow and LabRand,
// which the grader controls. Do not sleep or start goroutines.
func (r *Raft) OnTick() {
	// TODO lab 1: start elections and send heartbeats.
}

// OnRequest returns the reply. Decode the message with json.Unmarshal.
func (r *Raft) OnRequest(from int, message json.RawMessage) any {
	return nil // TODO lab 1: RequestVote and heartbeats; later, entries and snapshots.
}

// OnReply is not told which request was answered, so put what you need into the reply.
func (r *Raft) OnReply(from int, message json.RawMessage) {
	// TODO lab 1: count votes; later, track the followers' logs.
}

// OnCommand runs on the leader only. It returns the command's index without waiting for its commit.
func (r *Raft) OnCommand(command string) int {
	return 0 // TODO lab 2: append and replicate it.
}

// OnSnapshot brings the application's snapshot of the log up to index. You may have a newer one.
func (r *Raft) OnSnapshot(index int, snapshot string) {
	// TODO lab 4: discard those entries, and save the snapshot with the state.
}

func main() {
	Run(&Raft{})
}
