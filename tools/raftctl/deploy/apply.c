/* apply.c - raftctl deploy apply: runs the rollout on the real hosts, and says what remains. */
#include <stdlib.h>

#include "tools/raftctl/deploy/fleet.h"
#include "tools/raftctl/deploy/plan.h"

enum { EXIT_CHANGES_PENDING = 1 };

void apply_print_outcome(const struct fleet *fleet)
{
    const struct survey *survey = &fleet->run.survey;
    const struct target *leader = fleet->live.leader;
    const char *directory = survey->intent.directory;
    bool skips = false;
    bool has_archiver = false;
    FOR_TASKS (task, survey) {
        skips |= task->is_skipped && task->standing == STANDING_CURRENT;
        has_archiver |= task->node.role == NODE_ARCHIVER;
    }
    bool is_mixed = plan_leaves_mixed_releases(survey);
    if (is_mixed)
        printf(
            "The hosts still have different packages. Run: raftctl deploy apply %s PACKAGE.deb\n",
            directory);
    if (skips)
        printf("The skipped hosts may be out of date. When they return, run raftctl deploy apply "
               "without --skip.\n");
    else if (!is_mixed)
        printf("Cluster %s is up to date.\n", survey->intent.cluster_id);
    if (fleet->deployment->roles.prometheus.text[0] == '\0')
        printf("Warning: metrics%s were neither installed nor checked. Name their host with "
               "--prometheus HOST.\n",
               has_archiver ? "" : " and backups");
    if (live_password_count(&fleet->live) > 1)
        printf("An old password still works. Once no client uses it, run: raftctl deploy apply %s "
               "--retire-password\n",
               directory);
    if (package_is_later_release(survey->intent.version))
        printf("Install release %s on this machine too.\n", survey->intent.version);
    if (leader != NULL && !is_mixed &&
        info_number(leader, "raft_feature_level") < info_number(leader, "raft_feature_level_max"))
        printf("The feature level is held, so the previous package can still be applied. To make "
               "the upgrade final, run: raftctl upgrade -c %s/cluster.conf\n",
               directory);
}

enum error_code apply_run(const struct deploy_options *options, struct deployment *deployment,
                          struct error *error)
{
    struct fleet *fleet = NULL;
    bool is_pending = false;
    enum error_code code = fleet_create(options, deployment, &fleet, error);
    if (code == ERROR_NONE)
        code = rollout_run(&fleet->run, error);
    if (code == ERROR_NONE && options->dry_run) {
        is_pending = plan_has_changes(&fleet->run.survey) ||
                     (options->retires_password && live_password_count(&fleet->live) > 1);
        printf("This was a dry run: nothing has changed. %s\n",
               is_pending ? "Changes are pending." : "The hosts are in step with the directory.");
    } else if (code == ERROR_NONE) {
        apply_print_outcome(fleet);
    }
    fleet_destroy(fleet);
    if (is_pending && options->checks) /* a result, for which there is no error code */
        exit(EXIT_CHANGES_PENDING);
    return code;
}
