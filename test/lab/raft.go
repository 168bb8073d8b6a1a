// A solution of lab 1, which tests the Go shim in virtual time. It sends in the random order of a map.
package main

import (
	"encoding/json"
	"time"
)

type Message struct {
	Term, RequestTerm int
	IsVote, Granted   bool
}

type Raft struct {
	me, term, vote int
	role           string
	peers, votes   map[int]bool
	due            time.Time
}

func (r *Raft) OnStart(me, count int, state json.RawMessage, snapshot string) {
	r.me, r.vote, r.role, r.peers = me, -1, "follower", map[int]bool{}
	for peer := 1; peer < count; peer++ {
		r.peers[(me+peer)%count] = true
	}
	r.resetTimer()
}

func (r *Raft) Status() (int, bool)     { return r.term, r.role == "leader" }
func (r *Raft) DescribeState() LabState { return LabState{Role: r.role, Vote: &r.vote} }

func (r *Raft) resetTimer() {
	r.due = LabNow().Add(time.Duration(250+LabRand.Intn(250)) * time.Millisecond)
}

func (r *Raft) OnTick() {
	if LabNow().Before(r.due) {
		return
	}
	if r.role == "leader" {
		r.due = LabNow().Add(50 * time.Millisecond)
	} else {
		r.term, r.vote, r.role, r.votes = r.term+1, r.me, "candidate", map[int]bool{r.me: true}
		r.resetTimer()
		r.countVotes()
	}
	for peer := range r.peers {
		Send(peer, Message{Term: r.term, IsVote: r.role == "candidate"})
	}
}

func (r *Raft) receive(data json.RawMessage) (message Message) {
	check(json.Unmarshal(data, &message))
	if message.Term > r.term {
		if r.role == "leader" {
			r.resetTimer()
		}
		r.term, r.vote, r.role = message.Term, -1, "follower"
	}
	return message
}

func (r *Raft) OnRequest(from int, data json.RawMessage) any {
	request := r.receive(data)
	reply := Message{Term: r.term, RequestTerm: request.Term}
	if request.Term == r.term && !request.IsVote {
		r.role = "follower"
		r.resetTimer()
	} else if request.Term == r.term && (r.vote < 0 || r.vote == from) {
		r.vote, reply.Granted = from, true
		r.resetTimer()
	}
	return reply
}

func (r *Raft) OnReply(from int, data json.RawMessage) {
	if reply := r.receive(data); reply.Granted && reply.RequestTerm == r.term && r.role == "candidate" {
		r.votes[from] = true
		r.countVotes()
	}
}

func (r *Raft) countVotes() {
	if 2*len(r.votes) > len(r.peers)+1 {
		r.role, r.due = "leader", LabNow()
	}
}

func (r *Raft) OnCommand(command string) int          { return 0 }
func (r *Raft) OnSnapshot(index int, snapshot string) {}

func main() { Run(&Raft{}) }
