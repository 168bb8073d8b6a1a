/* configuration.c - see configuration.h. */
#include "server/rules/membership/configuration.h"

enum {
    FORMAT_PLAIN = 1,    /* without identities */
    FORMAT_IDENTITY = 2, /* without changes */
    FORMAT_CHANGES = 3,  /* without unused IDs */
    FORMAT_VERSION = 4,
    FLAG_VOTER = 1,
    FLAG_VOTER_OLD = 2,
    FLAG_READMITTED = 4,
    FLAG_PLAN = 8
};

int configuration_position(const struct configuration *configuration, server_id id)
{
    for (u32 p = 0; p < configuration->count; p++) {
        if (configuration->members[p].id == id)
            return (int)p;
    }
    return -1;
}

const struct member *configuration_member(const struct configuration *configuration, server_id id)
{
    int position = configuration_position(configuration, id);
    return position < 0 ? NULL : &configuration->members[position];
}

u64 member_voter_id(const struct member *member)
{
    const struct readmission *readmission = &member->readmission;
    bool draws = readmission->entry.index != 0 && readmission->start_count == 0;
    return draws ? readmission->voter_id : member->directory_id;
}

bool configuration_is_voter(const struct configuration *configuration, server_id id)
{
    int position = configuration_position(configuration, id);
    if (position < 0)
        return false;
    member_set all_voters = configuration->voters | configuration->voters_old;
    return (all_voters >> position & 1) != 0;
}

bool configuration_keeps_vote(const struct configuration *configuration, server_id id)
{
    int position = configuration_position(configuration, id);
    return position >= 0 && (configuration->voters >> position & 1) != 0;
}

bool configuration_id_is_used(const struct configuration *configuration, server_id id)
{
    for (u32 i = 0; i < configuration->unused_count; i++) {
        if (configuration->unused[i].first <= id && id <= configuration->unused[i].last)
            return false;
    }
    return id <= configuration->highest_id;
}

void configuration_use_id(struct configuration *configuration, server_id id)
{
    struct id_range ranges[UNUSED_RANGES_MAX + 1];
    u32 count = 0;
    for (u32 i = 0; i < configuration->unused_count; i++) {
        struct id_range range = configuration->unused[i];
        if (range.first < id)
            ranges[count++] = (struct id_range){range.first, range.last < id ? range.last : id - 1};
        if (range.last > id)
            ranges[count++] =
                (struct id_range){range.first > id ? range.first : id + 1, range.last};
    }
    if (id - 1 > configuration->highest_id && configuration->feature >= FEATURE_QUOTAS)
        ranges[count++] = (struct id_range){configuration->highest_id + 1, id - 1};
    if (id > configuration->highest_id)
        configuration->highest_id = id;
    u32 dropped = count > UNUSED_RANGES_MAX ? 1 : 0;
    configuration->unused_count = count - dropped;
    memset(configuration->unused, 0, sizeof(configuration->unused));
    memcpy(configuration->unused, ranges + dropped, (count - dropped) * sizeof(ranges[0]));
}

bool configuration_has_removed(const struct configuration *configuration, server_id id)
{
    return id != SERVER_NONE && configuration_id_is_used(configuration, id) &&
           configuration_position(configuration, id) < 0;
}

/* ---- quorums ---- */

/* __builtin_popcount is a library call on baseline x86-64, and this runs for every reply. */
static int count_members(member_set set)
{
    set -= set >> 1 & 0x55555555;
    set = (set & 0x33333333) + (set >> 2 & 0x33333333);
    return (int)(((set + (set >> 4)) & 0x0f0f0f0f) * 0x01010101 >> 24);
}

static int majority_of(int voters)
{
    return voters / 2 + 1;
}

static bool has_majority(member_set voters, member_set set)
{
    int needed = majority_of(count_members(voters));
    return count_members(voters & set) >= needed;
}

bool quorum(const struct configuration *configuration, member_set set)
{
    if (configuration->voters == 0)
        return false;
    if (configuration->voters_old != 0 && !has_majority(configuration->voters_old, set))
        return false;
    return has_majority(configuration->voters, set);
}

/* The highest value that a majority of these voters has reached; 0 if there are none. */
static u64 majority_value(member_set voters, const u64 *values)
{
    u64 descending[SERVERS_MAX];
    int count = 0;
    for (; voters != 0; voters &= voters - 1) {
        u64 value = values[__builtin_ctz(voters)];
        int at = count++;
        /* cppcheck-suppress uninitvar ; it reads only the values stored so far */
        for (; at > 0 && descending[at - 1] < value; at--)
            descending[at] = descending[at - 1];
        descending[at] = value;
    }
    return count > 0 ? descending[majority_of(count) - 1] : 0;
}

u64 quorum_value(const struct configuration *configuration, const u64 *values)
{
    /* A leader asks this many times in each round, and most clusters are just three voters. */
    if (configuration->voters == 0x7 && configuration->voters_old == 0)
        return u64_max(u64_min(values[0], values[1]),
                       u64_min(u64_max(values[0], values[1]), values[2]));
    u64 value = majority_value(configuration->voters, values);
    if (configuration->voters_old != 0)
        value = u64_min(value, majority_value(configuration->voters_old, values));
    return value;
}

/* ---- identities ---- */

bool configuration_is_complete(const struct configuration *configuration)
{
    if (configuration->feature < FEATURE_NEWEST || configuration->incarnation == 0)
        return false;
    for (u32 p = 0; p < configuration->count; p++) {
        const struct member *member = &configuration->members[p];
        if (member->directory_id == 0 || member->plan.change != 0)
            return false;
    }
    return configuration->joint == 0;
}

void feature_encode(u32 level, struct buffer *to)
{
    u8 bytes[4];
    store_u32(bytes, level);
    buffer_append(to, bytes, sizeof(bytes));
}

enum error_code feature_decode(const u8 *data, size_t size, u64 index,
                               struct configuration *configuration, struct error *error)
{
    if (size != 4)
        return error_set(error, ERROR_FORMAT, "feature level of %zu bytes instead of 4", size);
    u32 level = load_u32(data);
    if (level > FEATURE_NEWEST)
        return error_set(error, ERROR_FORMAT,
                         "the cluster uses feature level %u, but this version supports only %d: "
                         "upgrade this server",
                         (unsigned)level, FEATURE_NEWEST);
    configuration->feature = level;
    configuration->index = index;
    return ERROR_NONE;
}

/* ---- making one ---- */

/* A mask with a clear bit put in at `position`; the bits from there on move up. */
static member_set set_with_gap(member_set set, u32 position)
{
    member_set below = ((member_set)1 << position) - 1;
    return (set & below) | (set & ~below) << 1;
}

/* The other way round: the bit at `position` goes, and those above it move down. */
static member_set set_without(member_set set, u32 position)
{
    member_set below = ((member_set)1 << position) - 1;
    return (set & below) | (set >> 1 & ~below);
}

void configuration_remove(struct configuration *configuration, u32 position)
{
    struct member *members = configuration->members;
    ASSERT(position < configuration->count);
    configuration->count--;
    memmove(&members[position], &members[position + 1],
            (configuration->count - position) * sizeof(members[0]));
    memset(&members[configuration->count], 0, sizeof(members[0]));
    configuration->voters = set_without(configuration->voters, position);
    configuration->voters_old = set_without(configuration->voters_old, position);
}

enum error_code configuration_add(struct configuration *configuration, server_id id,
                                  const char *peer_address, const char *client_address,
                                  struct error *error)
{
    if (id == SERVER_NONE)
        return error_set(error, ERROR_CONFIG, "server ID 0 is reserved; IDs begin at 1");
    if (configuration_position(configuration, id) >= 0)
        return error_set(error, ERROR_CONFIG, "server %u is listed twice", id);
    if (configuration->count == SERVERS_MAX)
        return error_set(error, ERROR_CONFIG, "server %u exceeds the server limit: at most %d", id,
                         SERVERS_MAX);
    if (strlen(peer_address) >= ADDRESS_SIZE || strlen(client_address) >= ADDRESS_SIZE)
        return error_set(error, ERROR_CONFIG, "server %u: address is longer than %d bytes", id,
                         ADDRESS_SIZE - 1);
    if (peer_address[0] == '\0')
        return error_set(error, ERROR_CONFIG, "server %u: no peer address", id);
    u32 position = 0;
    while (position < configuration->count && configuration->members[position].id < id)
        position++;
    struct member *members = configuration->members;
    memmove(&members[position + 1], &members[position],
            (configuration->count - position) * sizeof(members[0]));
    memset(&members[position], 0, sizeof(members[0]));
    members[position].id = id;
    memcpy(members[position].peer_address, peer_address, strlen(peer_address));
    memcpy(members[position].client_address, client_address, strlen(client_address));
    configuration->count++;
    configuration->voters = set_with_gap(configuration->voters, position) | (member_set)1
                                                                                << position;
    configuration->voters_old = set_with_gap(configuration->voters_old, position);
    configuration_use_id(configuration, id);
    return ERROR_NONE;
}

/* ---- its bytes ---- */

static void append_address(struct buffer *to, const char *address)
{
    u8 size = (u8)strlen(address);
    buffer_append(to, &size, 1);
    buffer_append(to, address, size);
}

static void append_u64(struct buffer *to, u64 value)
{
    u8 bytes[8];
    store_u64(bytes, value);
    buffer_append(to, bytes, sizeof(bytes));
}

static void append_u32(struct buffer *to, u32 value)
{
    u8 bytes[4];
    store_u32(bytes, value);
    buffer_append(to, bytes, sizeof(bytes));
}

static void append_u8(struct buffer *to, u32 value)
{
    u8 byte = (u8)value;
    buffer_append(to, &byte, 1);
}

static void append_identity(struct buffer *to, const struct member *member, bool may_change)
{
    const struct readmission *readmission = &member->readmission;
    append_u64(to, member->directory_id);
    if (readmission->entry.index != 0) {
        append_u64(to, readmission->entry.index);
        append_u64(to, readmission->entry.term);
        append_u64(to, readmission->start_count);
        append_u64(to,
                   readmission->start_count != 0 ? readmission->start_id : readmission->voter_id);
    }
    if (may_change && member->plan.change != 0) {
        append_u64(to, member->plan.change);
        append_u8(to, member->plan.goal);
        append_u64(to, member->plan.until_ns);
    }
}

static void append_changes(struct buffer *to, const struct configuration *configuration)
{
    const struct ended_change *ended = &configuration->ended;
    append_u32(to, configuration->highest_id);
    append_u64(to, configuration->joint);
    append_u64(to, ended->change);
    append_u8(to, ended->how);
    append_u32(to, ended->who);
    append_u64(to, ended->reached);
}

void configuration_encode(const struct configuration *configuration, struct buffer *to)
{
    bool plain = configuration->feature < FEATURE_IDENTITY;
    bool may_change = configuration->feature >= FEATURE_MEMBERSHIP;
    u32 newest = configuration->unused_count > 0 ? FORMAT_VERSION : FORMAT_CHANGES;
    append_u8(to, plain ? FORMAT_PLAIN : may_change ? newest : FORMAT_IDENTITY);
    append_u8(to, configuration->count);
    if (!plain) {
        append_u64(to, configuration->incarnation);
        feature_encode(configuration->feature, to);
    }
    if (may_change)
        append_changes(to, configuration);
    for (u32 p = 0; p < configuration->count; p++) {
        const struct member *member = &configuration->members[p];
        bool readmitted = !plain && member->readmission.entry.index != 0;
        u8 fixed[5];
        store_u32(fixed, member->id);
        fixed[4] = (u8)((configuration->voters >> p & 1 ? FLAG_VOTER : 0) |
                        (configuration->voters_old >> p & 1 ? FLAG_VOTER_OLD : 0) |
                        (readmitted ? FLAG_READMITTED : 0) |
                        (may_change && member->plan.change != 0 ? FLAG_PLAN : 0));
        buffer_append(to, fixed, sizeof(fixed));
        if (!plain)
            append_identity(to, member, may_change);
        append_address(to, member->peer_address);
        append_address(to, member->client_address);
    }
    if (configuration->unused_count > 0)
        append_u8(to, configuration->unused_count);
    for (u32 i = 0; i < configuration->unused_count; i++) {
        append_u32(to, configuration->unused[i].first);
        append_u32(to, configuration->unused[i].last);
    }
}

/* Bytes being read, from `at` on. */
struct cursor {
    const u8 *data;
    size_t size;
    size_t at;
};

/* The next `size` bytes, or NULL when there are not so many. */
static const u8 *cursor_take(struct cursor *cursor, size_t size)
{
    if (cursor->size - cursor->at < size)
        return NULL;
    const u8 *taken = cursor->data + cursor->at;
    cursor->at += size;
    return taken;
}

/* Reads a size byte and that many characters into `address`. */
static bool cursor_take_address(struct cursor *cursor, char address[ADDRESS_SIZE])
{
    const u8 *size = cursor_take(cursor, 1);
    if (size == NULL || *size >= ADDRESS_SIZE)
        return false;
    const u8 *text = cursor_take(cursor, *size);
    if (text == NULL || memchr(text, '\0', *size) != NULL)
        return false;
    memcpy(address, text, *size);
    address[*size] = '\0';
    return true;
}

static bool cursor_take_u64(struct cursor *cursor, u64 *value)
{
    const u8 *bytes = cursor_take(cursor, sizeof(*value));
    if (bytes != NULL)
        *value = load_u64(bytes);
    return bytes != NULL;
}

static bool cursor_take_u32(struct cursor *cursor, u32 *value)
{
    const u8 *bytes = cursor_take(cursor, sizeof(*value));
    if (bytes != NULL)
        *value = load_u32(bytes);
    return bytes != NULL;
}

/* A byte that is a number below `end`. */
static bool cursor_take_below(struct cursor *cursor, u32 end, u32 *value)
{
    const u8 *byte = cursor_take(cursor, 1);
    *value = byte != NULL ? *byte : 0;
    return byte != NULL && *value < end;
}

static bool cursor_take_readmission(struct cursor *cursor, struct readmission *readmission)
{
    return cursor_take_u64(cursor, &readmission->entry.index) &&
           cursor_take_u64(cursor, &readmission->entry.term) &&
           cursor_take_u64(cursor, &readmission->start_count) &&
           cursor_take_u64(cursor, readmission->start_count != 0 ? &readmission->start_id
                                                                 : &readmission->voter_id) &&
           readmission->entry.index != 0;
}

static bool cursor_take_plan(struct cursor *cursor, struct member_plan *plan)
{
    u32 goal;
    if (!cursor_take_u64(cursor, &plan->change) || !cursor_take_below(cursor, GOAL_END, &goal))
        return false;
    plan->goal = (enum member_goal)goal;
    return plan->change != 0 && goal != GOAL_NONE && cursor_take_u64(cursor, &plan->until_ns);
}

/* What later versions say of a member behind its flags. */
static bool cursor_take_identity(struct cursor *cursor, u8 flags, struct member *member)
{
    return cursor_take_u64(cursor, &member->directory_id) &&
           ((flags & FLAG_READMITTED) == 0 ||
            cursor_take_readmission(cursor, &member->readmission)) &&
           ((flags & FLAG_PLAN) == 0 || cursor_take_plan(cursor, &member->plan));
}

static enum error_code decode_member(struct cursor *cursor, struct configuration *configuration,
                                     u32 position, struct error *error)
{
    bool plain = configuration->feature < FEATURE_IDENTITY;
    u8 known = FLAG_VOTER | FLAG_VOTER_OLD | (plain ? 0 : FLAG_READMITTED) |
               (configuration->feature < FEATURE_MEMBERSHIP ? 0 : FLAG_PLAN);
    struct member *member = &configuration->members[position];
    const u8 *fixed = cursor_take(cursor, 5);
    if (fixed == NULL)
        return error_set(error, ERROR_FORMAT, "configuration is truncated at member %u",
                         position + 1);
    member->id = load_u32(fixed);
    server_id before = position > 0 ? configuration->members[position - 1].id : SERVER_NONE;
    if (member->id <= before)
        return error_set(error, ERROR_FORMAT, "configuration: ids do not ascend at member %u",
                         position + 1);
    if ((fixed[4] & ~known) != 0)
        return error_set(error, ERROR_FORMAT, "configuration: unknown flags %#x of server %u",
                         (unsigned)fixed[4], member->id);
    if ((fixed[4] & FLAG_VOTER) != 0)
        configuration->voters |= (member_set)1 << position;
    if ((fixed[4] & FLAG_VOTER_OLD) != 0)
        configuration->voters_old |= (member_set)1 << position;
    if (!plain && !cursor_take_identity(cursor, fixed[4], member))
        return error_set(error, ERROR_FORMAT, "configuration: bad identity of server %u",
                         member->id);
    if (!cursor_take_address(cursor, member->peer_address) ||
        !cursor_take_address(cursor, member->client_address))
        return error_set(error, ERROR_FORMAT, "configuration: bad address of server %u",
                         member->id);
    return ERROR_NONE;
}

/* What version 3 says of changes, behind the level. */
static bool cursor_take_changes(struct cursor *cursor, struct configuration *configuration)
{
    struct ended_change *ended = &configuration->ended;
    u32 how;
    if (!cursor_take_u32(cursor, &configuration->highest_id) ||
        !cursor_take_u64(cursor, &configuration->joint) ||
        !cursor_take_u64(cursor, &ended->change) ||
        !cursor_take_below(cursor, CHANGE_END_END, &how))
        return false;
    ended->how = (enum change_end)how;
    return cursor_take_u32(cursor, &ended->who) && cursor_take_u64(cursor, &ended->reached);
}

static enum error_code decode_head(struct cursor *cursor, u32 *count,
                                   struct configuration *configuration, struct error *error)
{
    const u8 *head = cursor_take(cursor, 2);
    if (head == NULL)
        return error_set(error, ERROR_FORMAT, "configuration of %zu bytes is too short",
                         cursor->size);
    if (head[0] < FORMAT_PLAIN || head[0] > FORMAT_VERSION)
        return error_set(error, ERROR_FORMAT,
                         "configuration has version %u, this program supports only %d",
                         (unsigned)head[0], FORMAT_VERSION);
    if (head[1] > SERVERS_MAX)
        return error_set(error, ERROR_FORMAT, "configuration has %u members, more than %d",
                         (unsigned)head[1], SERVERS_MAX);
    *count = head[1];
    if (head[0] == FORMAT_PLAIN)
        return ERROR_NONE;
    const u8 *level = NULL;
    if (cursor_take_u64(cursor, &configuration->incarnation))
        level = cursor_take(cursor, 4);
    if (level == NULL)
        return error_set(error, ERROR_FORMAT, "configuration header is truncated");
    enum error_code code = feature_decode(level, 4, 0, configuration, error);
    if (code != ERROR_NONE)
        return code;
    u32 number = configuration->feature;
    if (number < FEATURE_IDENTITY || (number < FEATURE_MEMBERSHIP) != (head[0] == FORMAT_IDENTITY))
        return error_set(error, ERROR_FORMAT,
                         "configuration of version %u with invalid feature level %u",
                         (unsigned)head[0], (unsigned)number);
    if (head[0] >= FORMAT_CHANGES && !cursor_take_changes(cursor, configuration))
        return error_set(error, ERROR_FORMAT,
                         "configuration: invalid membership change in the header");
    return ERROR_NONE;
}

static bool cursor_take_unused(struct cursor *cursor, struct configuration *configuration)
{
    u32 count;
    server_id before = SERVER_NONE;
    if (configuration->feature < FEATURE_QUOTAS ||
        !cursor_take_below(cursor, UNUSED_RANGES_MAX + 1, &count) || count == 0)
        return false;
    configuration->unused_count = count;
    for (u32 i = 0; i < count; i++) {
        struct id_range *range = &configuration->unused[i];
        if (!cursor_take_u32(cursor, &range->first) || !cursor_take_u32(cursor, &range->last) ||
            range->first <= before || range->last < range->first)
            return false;
        before = range->last;
    }
    for (u32 p = 0; p < configuration->count; p++) {
        if (!configuration_id_is_used(configuration, configuration->members[p].id))
            return false;
    }
    return before < configuration->highest_id;
}

/* What holds of all that a leader writes. */
static enum error_code check_changes(struct configuration *configuration, struct error *error)
{
    server_id highest =
        configuration->count > 0 ? configuration->members[configuration->count - 1].id : 0;
    if (configuration->feature < FEATURE_MEMBERSHIP) /* nobody has ever left it */
        configuration->highest_id = highest;
    else if (highest > configuration->highest_id)
        return error_set(error, ERROR_FORMAT,
                         "configuration: server %u is above the highest id ever used, %u", highest,
                         configuration->highest_id);
    if (configuration->feature >= FEATURE_MEMBERSHIP &&
        (configuration->joint != 0) != (configuration->voters_old != 0))
        return error_set(error, ERROR_FORMAT,
                         "configuration: voter sets do not match the membership change");
    return ERROR_NONE;
}

enum error_code configuration_decode(const u8 *data, size_t size, u64 index,
                                     struct configuration *configuration, struct error *error)
{
    struct cursor cursor = {.data = data, .size = size};
    memset(configuration, 0, sizeof(*configuration));
    u32 count = 0;
    enum error_code code = decode_head(&cursor, &count, configuration, error);
    for (u32 p = 0; p < count && code == ERROR_NONE; p++) {
        code = decode_member(&cursor, configuration, p, error);
        configuration->count = p + 1;
    }
    if (code != ERROR_NONE)
        return code;
    if (data[0] == FORMAT_VERSION && !cursor_take_unused(&cursor, configuration))
        return error_set(error, ERROR_FORMAT, "configuration: bad list of unused server IDs");
    if (cursor.at != size)
        return error_set(error, ERROR_FORMAT, "configuration has %zu trailing bytes",
                         size - cursor.at);
    configuration->index = index;
    return check_changes(configuration, error);
}
