/* inside.h - what the files of the step machine share. For this room only, without the node. */
#ifndef MAILRAFT_STEP_INSIDE_H
#define MAILRAFT_STEP_INSIDE_H

#include "server/rules/extensions.h"
#include "server/step/step.h"

/* What each state does with each event. */
void follower_step(struct step *step, const struct step_event *event);
void candidate_step(struct step *step, const struct step_event *event);
void leader_step(struct step *step, const struct step_event *event);

/* ---- extensions.c: what Figure 2 does not cover ---- */

/* Returns whether the event is finished. If not, it goes to the function of the current state. */
bool step_extension(struct step *step, const struct step_event *event);

/* What is remembered of the peer must be on the disk before the next event, which may be a message
 * of the peer: so the node does it at once, and no message need wait. */
void step_recognise(struct step *step, server_id peer, const struct meeting *meeting);
/* More is committed, or the configuration is another one. */
void step_settle_trust(struct step *step);

/* ---- transitions.c ---- */

/* Ends the state and begins another, or the same one again. Does nothing for STAY. */
void step_become(struct step *step, struct next_state next);

/* Gives up: a peer did what only a bug can cause. */
void step_halt(struct step *step, server_id peer, const char *why);

/* A candidate looks what the votes so far say. */
void step_judge(struct step *step);

/* ---- speak.c: actions, and what they must wait for ---- */

struct step_action *step_do(struct step *step, enum step_action_kind kind);

/* [RequestVote, §5.2] votes_answer, and tells of it. */
bool step_answer_vote(struct step *step, const struct message *request);

/* A leader looks what a quorum holds; what is committed is to be applied. */
void step_commit(struct step *step);

/* What in the state is not yet asked of the disk, is asked now. */
void step_store(struct step *step);
/* Takes note of what is on the disk. */
void step_persisted(struct step *step, const struct step_persisted *persisted);
/* Messages wait no longer for log stores. They promise less instead (rules/acknowledge.h). */
void step_stop_waiting(struct step *step);
/* A leader's snapshot takes the place of machine and log, unless more is known here by now. */
void step_install(struct step *step, const struct snapshot_point *point);

/* A leader's entries leave at once: its term has been on its disk since before its election. */
void step_speak_early(struct step *step);
/* Every other message leaves as soon as everything is synced that was asked for up to the end of
 * the call that staged it: lets those go that wait for nothing any more. */
void step_speak(struct step *step);

#endif
