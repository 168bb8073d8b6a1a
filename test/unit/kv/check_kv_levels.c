/* check_kv_levels.c - pins the opcodes and commands of each released feature level.
 *
 * Levels 0 to 13 are frozen. Older servers would not execute a command added to one, so a rolling
 * upgrade would lose acknowledged writes. Never edit a released level's list: add a level. */
#include <stdio.h>

#include "server/rules/membership/configuration.h"
#include "test/unit/support/kv_unit.h"

static const char *const commands_by_level[] = {
    [0] = "1:get 2:set 3:mget 4:mset 5:del 6:exists 7:incr 8:incrby 9:decr 10:decrby 11:append "
          "12:strlen 13:getdel 14:cas 15:dbsize 16:scan 17:flushall 19:getrange 20:substr 28:touch "
          "29:type 30:keys 31:randomkey 37:ttl 38:pttl 39:expiretime 40:pexpiretime 45:raft.get "
          "50:raft.scan ",
    [4] = "18:getset 21:setrange 22:msetnx 23:incrbyfloat 24:copy 25:rename 26:renamenx 27:unlink "
          "32:expire 33:pexpire 34:expireat 35:pexpireat 36:persist 41:setex 42:psetex 43:setnx "
          "44:getex 46:raft.cas 47:watch 48:raft.session 49:raft.do 51:raft.bind ",
    [5] = "52:raft.user ",
    [7] = "53:raft.maxmemory 54:flushdb 55:move 56:raft.time 57:raft.publish 58:raft.spublish "
          "59:eval 60:evalsha 61:eval_ro 62:evalsha_ro 63:script "
          "64:raft.usage 65:lpush 66:rpush 67:lpushx 68:rpushx 69:lpop 70:rpop 71:llen 72:lindex "
          "73:lrange 74:lpos 75:lset 76:linsert 77:lrem 78:ltrim 79:lmove 80:rpoplpush 81:lmpop "
          "82:blpop 83:brpop 84:blmove 85:brpoplpush 86:blmpop 87:hset 88:hmset 89:hsetnx 90:hget "
          "91:hmget 92:hdel 93:hlen 94:hstrlen 95:hexists 96:hkeys 97:hvals 98:hgetall 99:hincrby "
          "100:hincrbyfloat 101:hrandfield 102:hscan 103:sadd 104:srem 105:scard 106:sismember "
          "107:smismember 108:smembers 109:smove 110:spop 111:srandmember 112:sscan 113:sinter "
          "114:sinterstore 115:sunion 116:sunionstore 117:sdiff 118:sdiffstore 119:sintercard "
          "120:zadd 121:zincrby 122:zrem 123:zcard 124:zscore 125:zmscore 126:zrank 127:zrevrank "
          "128:zrandmember 129:zscan 130:zpopmin 131:zpopmax 132:zmpop 133:bzpopmin 134:bzpopmax "
          "135:bzmpop 136:zrange 137:zrangestore 138:zrevrange 139:zrangebyscore "
          "140:zrevrangebyscore 141:zrangebylex 142:zrevrangebylex 143:zcount 144:zlexcount "
          "145:zremrangebyrank 146:zremrangebyscore 147:zremrangebylex 148:zunion 149:zunionstore "
          "150:zinter 151:zinterstore 152:zintercard 153:zdiff 154:zdiffstore 155:xadd 156:xtrim "
          "157:xdel 158:xlen 159:xrange 160:xrevrange 161:xread ",
    [9] = "162:xgroup 163:xreadgroup 164:xack 165:xpending 166:xclaim 167:xautoclaim 168:xinfo "
          "169:xsetid 170:raft.xready 171:setbit 172:getbit 173:bitcount 174:bitpos 175:bitop "
          "176:bitfield 177:bitfield_ro 178:pfadd 179:pfcount 180:pfmerge 181:delifeq 182:delex "
          "183:digest 184:object ",
    [10] = "185:lcs 186:hexpire 187:hpexpire 188:hexpireat 189:hpexpireat 190:httl 191:hpttl "
           "192:hexpiretime 193:hpexpiretime 194:hpersist 195:hgetex 196:hsetex 197:hgetdel "
           "198:raft.notify 199:raft.save ",
    [11] = "",
    [12] = "200:sort 201:sort_ro ",
    [13] = "202:raft.eviction ",
};

START_TEST(table__each_level_has_exactly_its_commands)
{
    ck_assert_uint_ge(ARRAY_LENGTH(commands_by_level), FEATURE_NEWEST); /* all but an open one */
    for (u32 level = 0; level < ARRAY_LENGTH(commands_by_level); level++) {
        struct buffer found;
        buffer_init(&found);
        for (u32 opcode = KV_NONE + 1; opcode < KV_COMMAND_END; opcode++) {
            const struct kv_command_info *info = kv_command_info((enum kv_command)opcode);
            ck_assert_uint_le(info->level, FEATURE_NEWEST);
            if (info->level == level)
                buffer_append_format(&found, "%u:%s ", opcode, info->name);
        }
        buffer_append(&found, "", 1);
        const char *pinned = commands_by_level[level];
        ck_assert_str_eq((const char *)found.data, pinned != NULL ? pinned : "");
        buffer_deinit(&found);
    }
}
END_TEST

START_TEST(apply__refuses_every_command_below_its_level)
{
    struct machine *machine = kv_create();
    ck_assert_str_eq(run(machine, "set 1 1"), "+OK");
    for (u32 opcode = KV_NONE + 1; opcode < KV_COMMAND_END; opcode++) {
        const struct kv_command_info *info = kv_command_info((enum kv_command)opcode);
        char text[128];
        if (info->level == 0)
            continue;
        (void)snprintf(text, sizeof(text), "%s%.*s", info->name, 2 * info->arguments_min,
                       " 1 1 1 1 1 1 1 1");
        u64 digest = machine->ops->digest(machine);
        context.level = info->level - 1;
        ck_assert_str_eq(run(machine, text), "-" KV_LEVEL_ERROR);
        ck_assert_uint_eq(machine->ops->digest(machine), digest);
        context.level = info->level;
        ck_assert_str_ne(run(machine, text), "-" KV_LEVEL_ERROR);
    }
    machine->ops->destroy(machine);
}
END_TEST

UNIT_MAIN("kv_levels")
