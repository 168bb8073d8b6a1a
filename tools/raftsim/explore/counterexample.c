/* counterexample.c - see counterexample.h. */
#include "tools/raftsim/explore/counterexample.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "tools/raftsim/explore/child.h"
#include "tools/raftsim/explore/expand.h"

/* Shared with the child that plays it. */
struct trial {
    struct walk_options options;
    struct path path;
    const char *file;
    struct script script;
    char property[PROPERTY_SIZE];
};

static void walk_quietly(void *context)
{
    struct trial *trial = context;
    struct walk walk;
    int null = open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (null >= 0)
        (void)dup2(null, STDERR_FILENO); /* for failed assertions */
    if (!walk_path(&walk, &trial->options, &trial->path, &trial->script))
        return;
    walk_close(&walk);
    const struct cluster_failure *failure = cluster_failure(walk.situation.cluster);
    if (failure != NULL)
        (void)snprintf(trial->property, PROPERTY_SIZE, "%s", failure->property);
}

static bool violates(struct trial *trial, void (*play)(void *context), const char *property)
{
    trial->property[0] = '\0';
    if (child_run(play, trial) != 0)
        return strcmp(property, PROPERTY_ABORTED) == 0;
    return strcmp(property, trial->property) == 0;
}

static bool accept(struct trial *trial, struct path *path, const char *property)
{
    if (!violates(trial, walk_quietly, property))
        return false;
    *path = trial->path;
    return true;
}

/* Two at once, because one move often undoes another. They may be the same. */
static bool remove_moves(struct trial *trial, struct path *path, const char *property)
{
    for (u32 first = 0; first < path->count; first++) {
        for (u32 second = first; second < path->count; second++) {
            trial->path = (struct path){.start = path->start};
            for (u32 i = 0; i < path->count; i++) {
                if (i != first && i != second)
                    trial->path.moves[trial->path.count++] = path->moves[i];
            }
            if (accept(trial, path, property))
                return true;
        }
    }
    return false;
}

static bool remove_cut(struct trial *trial, struct path *path, const char *property)
{
    for (u32 i = 0; i < path->count; i++) {
        trial->path = *path;
        trial->path.moves[i].cut = trial->path.moves[i].victims = 0;
        if (path->moves[i].cut != 0 && accept(trial, path, property))
            return true;
    }
    return false;
}

void counterexample_shorten(const struct walk_options *options, struct path *path,
                            const char *property)
{
    struct trial *trial = child_share(sizeof(*trial));
    trial->options = *options;
    while (remove_moves(trial, path, property) || remove_cut(trial, path, property))
        continue;
    child_unshare(trial, sizeof(*trial));
}

static void play_script(void *context)
{
    struct trial *trial = context;
    struct scenario *scenario;
    struct play_result result;
    struct error error;
    char replay[4096];
    (void)snprintf(replay, sizeof(replay), "raftsim play %s", trial->file);
    const struct play_options options = {.design = trial->options.design,
                                         .seed = trial->options.seed,
                                         .complaints = stdout,
                                         .replay = replay};
    if (scenario_parse(trial->script.text, trial->script.size, trial->file, &scenario, &error) !=
            ERROR_NONE ||
        scenario_play(scenario, &options, &result, &error) != ERROR_NONE)
        error_print("raftsim", &error);
    else if (!result.held)
        (void)snprintf(trial->property, PROPERTY_SIZE, "%s", result.failure.property);
}

static bool save(const struct script *script, const char *path)
{
    FILE *file = fopen(path, "we");
    bool written = file != NULL && fputs(script->text, file) >= 0;
    if (file != NULL && fclose(file) == 0 && written)
        return true;
    (void)fprintf(stderr, "raftsim: cannot write %s: %s\n", path, strerror(errno));
    return false;
}

bool counterexample_print(const struct walk_options *options, const struct path *path,
                          const char *property, const char *file)
{
    struct trial *trial = child_share(sizeof(*trial));
    trial->options = *options;
    trial->path = *path;
    trial->file = file != NULL ? file : "SCENARIO";
    (void)violates(trial, walk_quietly, property);
    (void)printf("---- scenario ----\n%s---- end of scenario ----\n", trial->script.text);
    bool saved = file == NULL || save(&trial->script, file);
    bool replays = violates(trial, play_script, property);
    if (!replays)
        (void)printf("FAILED  %s, but the scenario does not repeat it\n", property);
    else if (strcmp(property, PROPERTY_ABORTED) == 0)
        (void)printf("FAILED  %s (see above)\nreplay: raftsim play %s\n", property, trial->file);
    child_unshare(trial, sizeof(*trial));
    return saved && replays;
}
