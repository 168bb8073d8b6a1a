/* math_library.c - Lua's math library on top of real.h, with Redis' random number generator. */
#include <math.h>

#include "server/kv/lua/libraries.h"
#include "server/kv/lua/real.h"

static double absolute(double x)
{
    return copysign(x, 1);
}

static double ceiling(double x)
{
    return -real_floor(-x);
}

static double degrees(double x)
{
    return x / (M_PI / 180);
}

static double radians(double x)
{
    return x * (M_PI / 180);
}

static double arctangent(double x)
{
    return real_atan2(x, 1);
}

static double scale(double x, double exponent)
{
    return ldexp(x, (int)sandbox_integer(exponent));
}

static const struct function {
    const char *name;
    u32 steps;
    double (*unary)(double x);
    double (*binary)(double x, double y);
} functions[] = {
    {"abs", 1, absolute, NULL},
    {"acos", REAL_SERIES_STEPS, real_acos, NULL},
    {"asin", REAL_SERIES_STEPS, real_asin, NULL},
    {"atan", REAL_SERIES_STEPS, arctangent, NULL},
    {"atan2", REAL_SERIES_STEPS, NULL, real_atan2},
    {"ceil", 1, ceiling, NULL},
    {"cos", REAL_SERIES_STEPS, real_cos, NULL},
    {"cosh", REAL_SERIES_STEPS, real_cosh, NULL},
    {"deg", 1, degrees, NULL},
    {"exp", REAL_SERIES_STEPS, real_exp, NULL},
    {"floor", 1, real_floor, NULL},
    {"fmod", REAL_SERIES_STEPS, NULL, real_fmod},
    {"ldexp", 2, NULL, scale},
    {"log", REAL_SERIES_STEPS, real_log, NULL},
    {"log10", REAL_SERIES_STEPS, real_log10, NULL},
    {"mod", REAL_SERIES_STEPS, NULL, real_fmod},
    {"pow", REAL_SERIES_STEPS, NULL, real_pow},
    {"rad", 1, radians, NULL},
    {"sin", REAL_SERIES_STEPS, real_sin, NULL},
    {"sinh", REAL_SERIES_STEPS, real_sinh, NULL},
    {"sqrt", 80, real_sqrt, NULL},
    {"tan", REAL_SERIES_STEPS, real_tan, NULL},
    {"tanh", REAL_SERIES_STEPS, real_tanh, NULL},
};

static int evaluate(lua_State *lua)
{
    const struct function *function = &functions[lua_tointeger(lua, lua_upvalueindex(1))];
    sandbox_charge(function->steps);
    double x = luaL_checknumber(lua, 1);
    double result = function->unary != NULL ? function->unary(x)
                                            : function->binary(x, luaL_checknumber(lua, 2));
    lua_pushnumber(lua, isnan(result) ? NAN : result); /* the sign of a NaN is up to the compiler */
    return 1;
}

static int extreme(lua_State *lua, bool largest)
{
    double best = luaL_checknumber(lua, 1);
    sandbox_charge((u64)lua_gettop(lua));
    for (int i = 2; i <= lua_gettop(lua); i++) {
        double x = luaL_checknumber(lua, i);
        if (largest ? x > best : x < best)
            best = x;
    }
    lua_pushnumber(lua, best);
    return 1;
}

static int maximum(lua_State *lua)
{
    return extreme(lua, true);
}

static int minimum(lua_State *lua)
{
    return extreme(lua, false);
}

static int split_fraction(lua_State *lua)
{
    double whole = 0;
    double fraction = modf(luaL_checknumber(lua, 1), &whole);
    lua_pushnumber(lua, whole);
    lua_pushnumber(lua, fraction);
    return 2;
}

static int split_exponent(lua_State *lua)
{
    int exponent = 0;
    lua_pushnumber(lua, frexp(luaL_checknumber(lua, 1), &exponent));
    lua_pushinteger(lua, exponent);
    return 2;
}

/* A seed selects the same sequence as in Redis, that of POSIX lrand48. */
void library_seed_random(u32 seed)
{
    sandbox.random = (u64)seed << 16U | 0x330EU;
}

static int seed_random(lua_State *lua)
{
    library_seed_random((u32)luaL_checkint(lua, 1));
    sandbox.is_seeded = true;
    return 0;
}

/* At least 0, and below 1. */
static double draw_fraction(void)
{
    if (!sandbox.is_seeded)
        return (double)(sandbox.call->draw(sandbox.call->context) >> 11U) * 0x1p-53;
    sandbox.random = (sandbox.random * 0x5DEECE66DU + 11) % ((u64)1 << 48U);
    return (double)((sandbox.random >> 17U) % INT32_MAX) / INT32_MAX;
}

static int draw_random(lua_State *lua)
{
    int count = lua_gettop(lua);
    double result = draw_fraction();
    if (count > 2)
        return luaL_error(lua, "wrong number of arguments");
    if (count > 0) {
        double low = count == 2 ? luaL_checkint(lua, 1) : 1;
        double high = luaL_checkint(lua, count);
        luaL_argcheck(lua, low <= high, count, "interval is empty");
        result = real_floor(result * (high - low + 1)) + low;
    }
    lua_pushnumber(lua, result);
    return 1;
}

void library_open_math(lua_State *lua)
{
    static const luaL_Reg others[] = {{"max", maximum},
                                      {"min", minimum},
                                      {"modf", split_fraction},
                                      {"frexp", split_exponent},
                                      {"random", draw_random},
                                      {"randomseed", seed_random},
                                      {NULL, NULL}};
    luaL_register(lua, "math", others);
    for (size_t i = 0; i < ARRAY_LENGTH(functions); i++) {
        lua_pushinteger(lua, (lua_Integer)i);
        lua_pushcclosure(lua, evaluate, 1);
        lua_setfield(lua, -2, functions[i].name);
    }
    lua_pushnumber(lua, M_PI);
    lua_setfield(lua, -2, "pi");
    lua_pushnumber(lua, HUGE_VAL);
    lua_setfield(lua, -2, "huge");
}
