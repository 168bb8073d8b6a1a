/* plan.h - the planner of raftctl deploy apply. All is pure.
 *
 * Nothing but the survey records progress. The planner is asked again after each group of steps,
 * and after an interruption a new survey finds what remains. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_PLAN_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_PLAN_H

#include "tools/raftctl/deploy/needs.h"
#include "tools/raftctl/deploy/step.h"

/* Adds the changes that remain, in an order that keeps the cluster available. */
void plan_changes(const struct survey *survey, struct steps *steps);

/* Adds the checks whose results before the first change decide whether a failure is put back. */
void plan_baseline(const struct survey *survey, struct steps *steps);

/* Adds the checks with which a run ends. */
void plan_checks(const struct survey *survey, struct steps *steps);

/* Adds the steps after those checks, which make every host refuse an older copy; see revisions.h.
 */
void plan_records(const struct survey *survey, struct steps *steps);

/* Appends the text that a step of these carries, as of now. */
void plan_text(const struct survey *survey, const struct step *step, struct buffer *to);

/* Whether a server with data gets a newer package. */
bool plan_upgrades(const struct survey *survey);

/* Whether a restart would stop a cluster of one or two voters. */
bool plan_costs_downtime(const struct survey *survey, const struct task *task);

/* Whether the servers and the archiver have different packages, and the run has none for them. */
bool plan_leaves_mixed_releases(const struct survey *survey);

/* Whether the hosts or the cluster differ from the directory, or the hosts from each other. */
bool plan_has_changes(const struct survey *survey);

/* Appends the plan for people. It shows no secret. */
void plan_describe(const struct survey *survey, struct buffer *to);

/* ---- refusals.c ---- */

/* Refuses a host whose release is too old, unless its server is stopped and gets the run's package.
 * Errors: ERROR_MISMATCH. */
WARN_UNUSED enum error_code plan_refuse_old_builds(const struct survey *survey,
                                                   struct error *error);

/* Refuses what cannot work, before any change. Errors: ERROR_CONFIG, ERROR_MISMATCH, ERROR_MISSING,
 * ERROR_UNAVAILABLE. */
WARN_UNUSED enum error_code plan_refuse(const struct survey *survey, struct error *error);

/* A run may stop a server only while it holds most of the servers' hosts, so that no other run can
 * stop one too. Errors: ERROR_UNAVAILABLE. */
WARN_UNUSED enum error_code plan_require_majority(const struct survey *survey, struct error *error);

#endif
