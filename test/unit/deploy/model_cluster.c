/* model_cluster.c - the cluster of the model, and its first check; see model.h.
 *
 * Entries are committed at once, so the index alone orders the logs of one cluster. */
#include "test/unit/deploy/model.h"

bool model_is_stranded(const struct model *model, u32 host)
{
    const struct model_host *own = &model->hosts[host];
    for (u32 id = 1; id <= LAST_SERVER; id++) {
        const struct model_host *other = &model->hosts[id];
        if ((own->data.members & 1U << id) == 0)
            continue;
        if (own->data.peer_ports[id] == own->peer_port ||
            (id != host && other->is_active &&
             (other->peer_port == own->peer_port ||
              other->data.peer_ports[host] == own->peer_port)))
            return false;
    }
    return __builtin_popcount(own->data.members) > 1;
}

static bool runs(const struct model *model, u32 host)
{
    return model->hosts[host].is_active && !model->lags[host] && !model->is_off[host] &&
           model->hosts[host].data.exists && !model_is_stranded(model, host);
}

/* A blank server joins the cluster that it is a member of. */
static u32 followers_of(const struct model *model, u32 leader, u32 without)
{
    const struct model_data *data = &model->hosts[leader].data;
    u32 followers = 0;
    for (u32 host = 1; host <= LAST_SERVER; host++) {
        const struct model_data *own = &model->hosts[host].data;
        if (runs(model, host) && (own->incarnation == 0 || (own->incarnation == data->incarnation &&
                                                            own->index <= data->index)))
            followers |= 1U << host;
    }
    return followers & data->members & ~without;
}

/* A server that has lost its recorded data directory has no vote until it has copied the log. */
static u32 voters_among(const struct model *model, u32 leader, u32 followers)
{
    for (u32 host = 1; host <= LAST_SERVER; host++) {
        if (model->hosts[host].data.incarnation == 0)
            followers &= ~(model->hosts[leader].data.joined & 1U << host);
    }
    return followers;
}

static bool is_majority(u32 some, u32 members)
{
    return 2 * __builtin_popcount(some & members) > __builtin_popcount(members);
}

u32 model_leader(const struct model *model, u32 without)
{
    u32 leader = 0;
    for (u32 host = 1; host <= LAST_SERVER; host++) {
        const struct model_data *data = &model->hosts[host].data;
        u32 followers = followers_of(model, host, without);
        if (data->incarnation != 0 && (followers & 1U << host) != 0 &&
            is_majority(voters_among(model, host, followers), data->members) &&
            (leader == 0 || data->index > model->hosts[leader].data.index))
            leader = host;
    }
    return leader;
}

static void copy_data(struct model *model, u32 leader, u32 hosts)
{
    model->hosts[leader].data.joined |= hosts;
    for (u32 host = 1; host <= LAST_SERVER; host++) {
        bool is_corrupt = model->hosts[host].data.is_corrupt;
        if ((hosts & 1U << host) == 0)
            continue;
        model->hosts[host].data = model->hosts[leader].data;
        model->hosts[host].data.is_corrupt = is_corrupt;
    }
}

static void check_data(struct model *model, u32 leader)
{
    const struct model_data *data = &model->hosts[leader].data;
    u64 lost = model->acknowledged & ~model->forgiven & ~data->writes;
    if (lost != 0)
        model_violate(model, "%d acknowledged writes are gone", __builtin_popcountll(lost));
    if (data->users < model->users)
        model_violate(model, "a change of the users is undone");
}

void model_commit(struct model *model, u32 leader)
{
    struct model_data *data = &model->hosts[leader].data;
    u32 followers = followers_of(model, leader, 0);
    u32 slow = 1U << rng_range(&model->rng, 1, LAST_SERVER);
    check_data(model, leader);
    data->index++;
    copy_data(model, leader,
              is_majority(followers & ~slow, data->members) ? followers & ~slow : followers);
}

static void archive(struct model *model, u32 leader)
{
    struct model_host *archiver = &model->hosts[ARCHIVER_HOST];
    const struct model_data *data = &model->hosts[leader].data;
    if (archiver->is_active && !model->is_off[ARCHIVER_HOST] &&
        (!archiver->data.exists || archiver->data.incarnation == data->incarnation)) {
        archiver->data = *data;
        archiver->data.is_corrupt = false;
    }
}

void model_settle(struct model *model)
{
    memset(model->lags, 0, sizeof(model->lags));
    u32 leader = model_leader(model, 0);
    if (leader == 0)
        return;
    u32 followers = followers_of(model, leader, 0);
    for (u32 id = 1; id <= LAST_SERVER; id++) {
        struct model_host *host = &model->hosts[id];
        if ((followers & 1U << id) != 0 && host->announced_port != host->peer_port)
            model->hosts[leader].data.peer_ports[id] = host->announced_port = host->peer_port;
    }
    model_commit(model, leader);
    copy_data(model, leader, followers_of(model, leader, 0));
    archive(model, leader);
}

bool model_accepts_writes(const struct model *model)
{
    bool is_full = false;
    for (u32 host = 1; host <= LAST_SERVER; host++) {
        const struct buffer *config = model_file(&model->hosts[host].loaded, CONFIG_PATH);
        is_full |= runs(model, host) && config != NULL && strstr(text_of(config), FULL_SETTING);
    }
    return model_leader(model, 0) != 0 && !is_full;
}

void model_write(struct model *model)
{
    u32 leader = model_leader(model, 0);
    struct model_data *data = &model->hosts[leader].data;
    if (!model_accepts_writes(model))
        return;
    check_data(model, leader);
    /* Once all bits are used, a write takes over that of an earlier one. */
    u64 write = UINT64_C(1) << rng_range(&model->rng, 0, 63);
    for (u32 host = 1; host < HOST_COUNT; host++)
        model->hosts[host].data.writes &= ~write;
    model->backup.writes &= ~write;
    model->forgiven &= ~write;
    model->acknowledged |= write;
    data->writes |= write;
    if (rng_chance(&model->rng, 1, 4))
        model->users = ++data->users;
    model_commit(model, leader);
    if (rng_chance(&model->rng, 1, 3))
        archive(model, leader);
}

void model_power(struct model *model, u32 host, bool is_on)
{
    struct model_host *machine = &model->hosts[host];
    if (model->is_off[host] != is_on)
        return;
    model->is_off[host] = !is_on;
    model->holders[host] = NULL;
    machine->is_active = false;
    if (is_on && machine->is_enabled)
        (void)model_host_start(machine);
}
