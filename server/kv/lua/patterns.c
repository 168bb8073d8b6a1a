/* patterns.c - string.find, match, gmatch and gsub.
 *
 * The stock matcher can backtrack for hours and overflow the C stack without calling anything that
 * could be metered. This one charges each comparison and limits its depth. As in Lua 5.1, a pattern
 * ends at its first zero byte. */
#include <ctype.h>

#include "server/kv/lua/libraries.h"

enum { NO_MATCH = -1, CAPTURE_OPEN = -1, CAPTURE_POSITION = -2 };

struct capture {
    i64 start;
    i64 size; /* or CAPTURE_OPEN or CAPTURE_POSITION */
};

struct matcher {
    lua_State *lua;
    const char *text;
    i64 size;
    const char *pattern;
    bool anchored;
    i64 start; /* of the match */
    i64 end;
    int count;
    struct capture captures[LUA_MAXCAPTURES];
};

[[noreturn]] static void fail(const struct matcher *matcher, const char *message)
{
    (void)luaL_error(matcher->lua, "%s", message);
    UNREACHABLE();
}

/* ---- items that match one character ---- */

static bool escape_accepts(u8 letter, u8 c)
{
    static int (*const classes['z' + 1])(int) = {
        ['a'] = isalpha, ['c'] = iscntrl, ['d'] = isdigit, ['l'] = islower, ['p'] = ispunct,
        ['s'] = isspace, ['u'] = isupper, ['w'] = isalnum, ['x'] = isxdigit};
    int name = tolower(letter);
    if (name > 'z' || (name != 'z' && classes[name] == NULL))
        return letter == c;
    bool is_member = name == 'z' ? c == 0 : classes[name](c) != 0;
    return is_member == (name == letter);
}

static size_t item_size(const struct matcher *matcher, const char *item)
{
    if (item[0] == '%' && item[1] == '\0')
        fail(matcher, "malformed pattern (ends with '%')");
    if (item[0] != '[')
        return item[0] == '%' ? 2 : 1;
    size_t at = item[1] == '^' ? 2 : 1;
    do {
        sandbox_charge(at % 4 == 0 || item[at] == '%');
        if (item[at] == '\0')
            fail(matcher, "malformed pattern (missing ']')");
        at += item[at] == '%' && item[at + 1] != '\0' ? 2 : 1;
    } while (item[at] != ']');
    return at + 1;
}

static bool item_accepts(const char *item, size_t size, u8 c)
{
    const u8 *bytes = (const u8 *)item;
    sandbox_charge(1 + size / 4);
    if (size == 1)
        return bytes[0] == '.' || bytes[0] == c;
    if (bytes[0] == '%')
        return escape_accepts(bytes[1], c);
    bool negated = bytes[1] == '^';
    bool found = false;
    for (size_t at = negated ? 2 : 1; at < size - 1 && !found; at++) {
        if (bytes[at] == '%') {
            found = escape_accepts(bytes[++at], c);
        } else if (bytes[at + 1] == '-' && at + 2 < size - 1) {
            found = bytes[at] <= c && c <= bytes[at + 2];
            at += 2;
        } else {
            found = bytes[at] == c;
        }
    }
    return found != negated;
}

static bool accepts_at(const struct matcher *matcher, const char *item, size_t size, i64 at)
{
    return at < matcher->size && item_accepts(item, size, (u8)matcher->text[at]);
}

/* ---- matching: each function returns where its match ends, or NO_MATCH ---- */

static i64 match(struct matcher *matcher, const char *pattern, i64 at, u32 depth);

static i64 match_repeated(struct matcher *matcher, const char *item, size_t size, i64 at, u32 depth)
{
    char quantifier = item[size];
    const char *rest = item + size + 1;
    i64 end = NO_MATCH;
    if (quantifier == '-') {
        do
            end = match(matcher, rest, at, depth);
        while (end == NO_MATCH && accepts_at(matcher, item, size, at++));
        return end;
    }
    i64 count = 0;
    while ((quantifier != '?' || count == 0) && accepts_at(matcher, item, size, at + count))
        count++;
    for (; end == NO_MATCH && count >= (quantifier == '+'); count--)
        end = match(matcher, rest, at + count, depth);
    return end;
}

static i64 open_capture(struct matcher *matcher, const char *rest, i64 at, u32 depth)
{
    bool is_position = rest[0] == ')';
    if (matcher->count == LUA_MAXCAPTURES)
        fail(matcher, "too many captures");
    matcher->captures[matcher->count++] =
        (struct capture){at, is_position ? CAPTURE_POSITION : CAPTURE_OPEN};
    i64 end = match(matcher, rest + is_position, at, depth);
    matcher->count -= end == NO_MATCH;
    return end;
}

static i64 close_capture(struct matcher *matcher, const char *rest, i64 at, u32 depth)
{
    for (int i = matcher->count - 1; i >= 0; i--) {
        struct capture *capture = &matcher->captures[i];
        if (capture->size != CAPTURE_OPEN)
            continue;
        capture->size = at - capture->start;
        i64 end = match(matcher, rest, at, depth);
        if (end == NO_MATCH)
            capture->size = CAPTURE_OPEN;
        return end;
    }
    fail(matcher, "invalid pattern capture");
}

static i64 match_balanced(const struct matcher *matcher, const char *pair, i64 at)
{
    if (pair[0] == '\0' || pair[1] == '\0')
        fail(matcher, "unbalanced pattern");
    if (matcher->text[at] != pair[0])
        return NO_MATCH;
    for (i64 open = 1; ++at < matcher->size;) {
        sandbox_charge(1);
        open += matcher->text[at] == pair[1] ? -1 : matcher->text[at] == pair[0];
        if (open == 0)
            return at + 1;
    }
    return NO_MATCH;
}

static i64 match_frontier(const struct matcher *matcher, const char *set, i64 at)
{
    if (set[0] != '[')
        fail(matcher, "missing '[' after '%f' in pattern");
    size_t size = item_size(matcher, set);
    if (item_accepts(set, size, at == 0 ? 0 : (u8)matcher->text[at - 1]))
        return NO_MATCH;
    return item_accepts(set, size, (u8)matcher->text[at]) ? at : NO_MATCH;
}

static i64 match_reference(const struct matcher *matcher, int number, i64 at)
{
    if (number < 0 || number >= matcher->count || matcher->captures[number].size == CAPTURE_OPEN)
        fail(matcher, "invalid capture index");
    const struct capture *capture = &matcher->captures[number];
    if (capture->size < 0 || capture->size > matcher->size - at)
        return NO_MATCH;
    sandbox_charge((u64)capture->size / 32);
    int order = memcmp(matcher->text + capture->start, matcher->text + at, (size_t)capture->size);
    return order == 0 ? at + capture->size : NO_MATCH;
}

static i64 match(struct matcher *matcher, const char *pattern, i64 at, u32 depth)
{
    if (++depth > SCRIPT_DEPTH_MAX) {
        if (kv_level_at(sandbox.level)->aborts_deep_nesting)
            sandbox_abort(SCRIPT_DEPTH);
        fail(matcher, "pattern too complex");
    }
    while (at != NO_MATCH && pattern[0] != '\0') {
        u8 escaped = pattern[0] == '%' ? (u8)pattern[1] : 0;
        sandbox_charge(1);
        if (pattern[0] == '(')
            return open_capture(matcher, pattern + 1, at, depth);
        if (pattern[0] == ')')
            return close_capture(matcher, pattern + 1, at, depth);
        if (pattern[0] == '$' && pattern[1] == '\0')
            return at == matcher->size ? at : NO_MATCH;
        if (escaped == 'b') {
            at = match_balanced(matcher, pattern + 2, at);
            pattern += 4;
        } else if (escaped == 'f') {
            at = match_frontier(matcher, pattern + 2, at);
            pattern += 2 + item_size(matcher, pattern + 2);
        } else if (isdigit(escaped)) {
            at = match_reference(matcher, escaped - '1', at);
            pattern += 2;
        } else {
            size_t size = item_size(matcher, pattern);
            char next = pattern[size];
            if (next == '?' || next == '*' || next == '+' || next == '-')
                return match_repeated(matcher, pattern, size, at, depth);
            at = accepts_at(matcher, pattern, size, at) ? at + 1 : NO_MATCH;
            pattern += size;
        }
    }
    return at;
}

/* Finds the first match that starts at or after `from`. */
static bool search(struct matcher *matcher, i64 from)
{
    for (matcher->start = from; matcher->start <= matcher->size; matcher->start++) {
        matcher->count = 0;
        matcher->end = match(matcher, matcher->pattern + matcher->anchored, matcher->start, 0);
        if (matcher->end != NO_MATCH || matcher->anchored)
            return matcher->end != NO_MATCH;
    }
    return false;
}

/* ---- the library functions ---- */

static void begin(struct matcher *matcher, lua_State *lua, int text, int pattern)
{
    size_t size = 0;
    sandbox_charge(4);
    matcher->lua = lua;
    matcher->text = luaL_checklstring(lua, text, &size);
    matcher->size = (i64)size;
    matcher->pattern = luaL_checkstring(lua, pattern);
    matcher->anchored = matcher->pattern[0] == '^';
    matcher->count = 0;
}

/* Without captures, the first one is the whole match. */
static void push_capture(const struct matcher *matcher, int number)
{
    struct capture capture = {matcher->start, matcher->end - matcher->start};
    if (number < matcher->count)
        capture = matcher->captures[number];
    else if (number > 0)
        fail(matcher, "invalid capture index");
    if (capture.size == CAPTURE_OPEN)
        fail(matcher, "unfinished capture");
    if (capture.size == CAPTURE_POSITION)
        lua_pushinteger(matcher->lua, capture.start + 1);
    else
        lua_pushlstring(matcher->lua, matcher->text + capture.start, (size_t)capture.size);
}

static int push_captures(const struct matcher *matcher, int at_least)
{
    int count = matcher->count > at_least ? matcher->count : at_least;
    luaL_checkstack(matcher->lua, count, "too many captures");
    for (int i = 0; i < count; i++)
        push_capture(matcher, i);
    return count;
}

static i64 start_argument(const struct matcher *matcher)
{
    i64 position = luaL_optinteger(matcher->lua, 3, 1);
    i64 offset = position < 0 ? position + matcher->size : position - 1;
    return offset < 0 ? 0 : (i64)u64_min((u64)offset, (u64)matcher->size);
}

/* As memmem, whose time on repetitive text depends on the C library. This charges each attempt. */
static const char *find_bytes(const char *text, size_t text_size, const char *wanted, size_t size)
{
    if (size == 0)
        return text;
    for (size_t at = 0; at + size <= text_size; at++) {
        const char *start = memchr(text + at, wanted[0], text_size - size - at + 1);
        if (start == NULL)
            break;
        size_t same = 1;
        while (same < size && start[same] == wanted[same])
            same++;
        if (same == size)
            return start;
        sandbox_charge(1 + same / 8);
        at = (size_t)(start - text);
    }
    return NULL;
}

static bool search_plain(struct matcher *matcher, i64 from, size_t size)
{
    const char *text = matcher->text + from;
    size_t text_size = (size_t)(matcher->size - from);
    const char *found = kv_level_at(sandbox.level)->charges_partial_matches
                            ? find_bytes(text, text_size, matcher->pattern, size)
                            : memmem(text, text_size, matcher->pattern, size);
    matcher->start = found != NULL ? found - matcher->text : matcher->size;
    matcher->end = matcher->start + (i64)size;
    sandbox_charge((u64)(matcher->start - from) / 4);
    return found != NULL;
}

static int string_find(lua_State *lua)
{
    struct matcher matcher;
    begin(&matcher, lua, 1, 2);
    i64 from = start_argument(&matcher);
    size_t size = lua_objlen(lua, 2);
    sandbox_charge(size / 2);
    bool is_plain = lua_toboolean(lua, 4) || strpbrk(matcher.pattern, "^$*+?.([%-") == NULL;
    if (!(is_plain ? search_plain(&matcher, from, size) : search(&matcher, from))) {
        lua_pushnil(lua);
        return 1;
    }
    lua_pushinteger(lua, matcher.start + 1);
    lua_pushinteger(lua, matcher.end);
    return 2 + push_captures(&matcher, 0);
}

static int string_match(lua_State *lua)
{
    struct matcher matcher;
    begin(&matcher, lua, 1, 2);
    if (search(&matcher, start_argument(&matcher)))
        return push_captures(&matcher, 1);
    lua_pushnil(lua);
    return 1;
}

static i64 next_start(const struct matcher *matcher)
{
    return matcher->end + (matcher->end == matcher->start);
}

/* Upvalues: the text, the pattern and the next offset. */
static int next_match(lua_State *lua)
{
    struct matcher matcher;
    begin(&matcher, lua, lua_upvalueindex(1), lua_upvalueindex(2));
    matcher.anchored = false;
    if (!search(&matcher, lua_tointeger(lua, lua_upvalueindex(3))))
        return 0;
    lua_pushinteger(lua, next_start(&matcher));
    lua_replace(lua, lua_upvalueindex(3));
    return push_captures(&matcher, 1);
}

static int string_gmatch(lua_State *lua)
{
    (void)luaL_checkstring(lua, 1);
    (void)luaL_checkstring(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

/* Pops a replacement; false or nil keeps the matched text. */
static void append_value(const struct matcher *matcher, struct sandbox_text *result)
{
    lua_State *lua = matcher->lua;
    size_t size = (size_t)(matcher->end - matcher->start);
    const char *data =
        lua_toboolean(lua, -1) ? lua_tolstring(lua, -1, &size) : matcher->text + matcher->start;
    if (data == NULL)
        (void)luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    sandbox_append(result, data, size);
    lua_pop(lua, 1);
}

static void append_template(const struct matcher *matcher, struct sandbox_text *result)
{
    size_t size = 0;
    const char *template = lua_tolstring(matcher->lua, 3, &size);
    for (size_t at = 0; at < size; at++) {
        bool escaped = template[at] == '%';
        at += escaped;
        if (!escaped || !isdigit((u8)template[at])) {
            sandbox_append(result, template + at, 1);
            continue;
        }
        if (template[at] == '0')
            lua_pushnil(matcher->lua);
        else
            push_capture(matcher, template[at] - '1');
        append_value(matcher, result);
    }
}

static void append_replacement(const struct matcher *matcher, struct sandbox_text *result)
{
    lua_State *lua = matcher->lua;
    sandbox_charge(4);
    if (lua_isstring(lua, 3)) {
        append_template(matcher, result);
        return;
    }
    if (lua_istable(lua, 3)) {
        push_capture(matcher, 0);
        lua_gettable(lua, 3);
    } else {
        lua_pushvalue(lua, 3);
        lua_call(lua, push_captures(matcher, 1), 1);
    }
    append_value(matcher, result);
}

static int string_gsub(lua_State *lua)
{
    struct matcher matcher;
    begin(&matcher, lua, 1, 2);
    int count_max = luaL_optint(lua, 4, INT32_MAX);
    luaL_argcheck(lua, lua_isstring(lua, 3) || lua_istable(lua, 3) || lua_isfunction(lua, 3), 3,
                  "string/function/table expected");
    if (matcher.anchored && count_max > 1)
        count_max = 1;
    struct sandbox_text result = {0};
    int count = 0;
    i64 copied = 0;
    for (i64 from = 0; count < count_max && search(&matcher, from); from = next_start(&matcher)) {
        sandbox_append(&result, matcher.text + copied, (size_t)(matcher.start - copied));
        append_replacement(&matcher, &result);
        copied = matcher.end;
        count++;
    }
    sandbox_append(&result, matcher.text + copied, (size_t)(matcher.size - copied));
    sandbox_push_text(lua, &result);
    lua_pushinteger(lua, count);
    return 2;
}

void library_open_patterns(lua_State *lua)
{
    static const luaL_Reg functions[] = {{"find", string_find},     {"match", string_match},
                                         {"gmatch", string_gmatch}, {"gfind", string_gmatch},
                                         {"gsub", string_gsub},     {NULL, NULL}};
    luaL_register(lua, "string", functions);
}
