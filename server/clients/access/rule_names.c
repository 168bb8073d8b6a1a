/* rule_names.c - see rule_names.h. */
#include "server/clients/access/rule_names.h"

#include <strings.h>

#include "server/kv/acl/kv_rules.h"

#define UNKNOWN "Unknown command or category name in ACL"

/* Names of Redis 7.0, 8.8 and Valkey 9.1 that are valid without a row, each before a space. */
static const char redis_names[] =
    "@array acl|log arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems "
    "arlen armget armset arnext arop arring arscan arseek arset bgrewriteaof bgsave client|pause "
    "client|unpause cluster|addslots cluster|addslotsrange cluster|bumpepoch "
    "cluster|count-failure-reports cluster|countkeysinslot cluster|delslots cluster|delslotsrange "
    "cluster|failover cluster|flushslots cluster|forget cluster|getkeysinslot cluster|links "
    "cluster|meet cluster|migration cluster|myshardid cluster|replicas cluster|replicate "
    "cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|slaves "
    "cluster|slot-stats cluster|syncslots command|getkeysandflags debug dump failover fcall "
    "fcall_ro function function|delete function|dump function|flush function|help function|kill "
    "function|list function|load function|restore function|stats geoadd geodist geohash geopos "
    "georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch geosearchstore "
    "host: hotkeys hotkeys|get hotkeys|help "
    "hotkeys|reset hotkeys|start hotkeys|stop "
    "increx lastsave latency|doctor latency|graph latency|history lcs lolwut "
    "memory|doctor memory|malloc-stats memory|purge memory|stats migrate module module|help "
    "module|list module|load module|loadex module|unload msetex object|freq object|idletime "
    "object|refcount pfdebug pfselftest post psync replconf replicaof restore restore-asking save "
    "script|debug shutdown slaveof stralgo swapdb sync trimslots vadd vcard vdim "
    "vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem vsetattr vsim xackdel xcfgset "
    "xdelex xidmprecord xnack "
    /* Valkey */
    "client|capa client|import-source cluster|cancelslotmigrations cluster|flushslot "
    "cluster|getslotmigrations cluster|migrateslots clusterscan commandlog commandlog|get "
    "commandlog|help commandlog|len commandlog|reset script|show ";

static bool is_redis_name(const struct kv_argument *name)
{
    for (const char *at = redis_names; *at != '\0'; at += strcspn(at, " ") + 1)
        if (strcspn(at, " ") == name->size &&
            strncasecmp(at, (const char *)name->data, name->size) == 0)
            return true;
    return false;
}

static const char *check_category(const struct kv_argument *name)
{
    const struct kv_argument category = {name->data + 1, name->size - 1};
    bool is_known =
        kv_word_is(&category, "all") || kv_category_find(&category) != KV_CATEGORY_COUNT;
    return is_known ? NULL : UNKNOWN;
}

static const char *check_row(const struct kv_command_info *row)
{
    return row->public_name == NULL
               ? NULL
               : "this internal command uses the ACL rules of its public equivalent";
}

/* "+command|argument", where the command has no such subcommand. The errors are Redis'. */
static const char *check_first_argument(const struct kv_argument *name, bool grants)
{
    u32 bar = name->size;
    while (bar > 0 && name->data[bar - 1] != '|')
        bar--;
    if (!grants || bar <= 1)
        return UNKNOWN;
    const struct kv_argument command = {name->data, bar - 1};
    const struct kv_command_info *row = kv_traits_find(&command);
    if (row == NULL && !is_redis_name(&command))
        return UNKNOWN;
    if (memchr(command.data, '|', command.size) != NULL)
        return "Allowing first-arg of a subcommand is not supported";
    if (bar == name->size)
        return "Syntax error";
    if (row == NULL)
        return NULL;
    return kv_traits_subcommands(row) > 0 ? UNKNOWN : check_row(row);
}

const char *rule_names_check(const struct kv_argument *word)
{
    if (kv_word_is(word, "resetdbs") ||
        (word->size >= 3 && strncasecmp((const char *)word->data, "db=", 3) == 0))
        return "a user cannot be restricted to databases; use alldbs and key patterns";
    if (word->size == 0 || (word->data[0] != '+' && word->data[0] != '-'))
        return NULL;
    const struct kv_argument name = {word->data + 1, word->size - 1};
    const struct kv_command_info *row = kv_traits_find(&name);
    if (row != NULL)
        return check_row(row);
    if (is_redis_name(&name))
        return NULL;
    if (name.size > 0 && name.data[0] == '@')
        return check_category(&name);
    return check_first_argument(&name, word->data[0] == '+');
}
