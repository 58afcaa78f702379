/* The library `bit`, and random numbers. */

#include <lauxlib.h>
#include <lua.h>
#include <stdint.h>

/* As in Redis: the lowest 32 bits of the `double` that is an argument plus 2^52 + 2^51. Up to 2^51, they are
 * those of the nearest whole number. Beyond that they are higher bits of it, on which hash functions that
 * overflow depend. */
static uint32_t bits(lua_State *lua, int place) {
  union {
    double number;
    uint64_t bits;
  } sum = {luaL_checknumber(lua, place) + 0x1.8p52};
  return (uint32_t)sum.bits;
}

static int result(lua_State *lua, uint32_t value) {
  lua_pushnumber(lua, (int32_t)value);
  return 1;
}

#define OF_ONE(name, value)         \
  static int name(lua_State *lua) { \
    uint32_t one = bits(lua, 1);    \
    return result(lua, value);      \
  }

#define OF_ALL(name, operator)                                                             \
  static int name(lua_State *lua) {                                                        \
    uint32_t all = bits(lua, 1);                                                           \
    for (int place = 2; place <= lua_gettop(lua); place++) all operator bits(lua, place);  \
    return result(lua, all);                                                               \
  }

#define SHIFT(name, value)                               \
  static int name(lua_State *lua) {                      \
    uint32_t one = bits(lua, 1), by = bits(lua, 2) % 32; \
    return result(lua, value);                           \
  }

OF_ONE(tobit, one)
OF_ONE(bnot, ~one)
OF_ONE(bswap, __builtin_bswap32(one))
OF_ALL(band, &=)
OF_ALL(bor, |=)
OF_ALL(bxor, ^=)
SHIFT(lshift, one << by)
SHIFT(rshift, one >> by)
SHIFT(arshift, (int32_t)one >> by)
SHIFT(rol, one << by | one >> (32 - by) % 32)
SHIFT(ror, one >> by | one << (32 - by) % 32)

/* A negative number of digits asks for capitals. */
static int tohex(lua_State *lua) {
  uint32_t number = bits(lua, 1);
  int64_t digits = lua_isnoneornil(lua, 2) ? 8 : (int32_t)bits(lua, 2);
  const char *letters = digits < 0 ? "0123456789ABCDEF" : "0123456789abcdef";
  char all[8];
  for (int place = 7; place >= 0; place--, number /= 16) all[place] = letters[number % 16];
  if (digits < 0) digits = -digits;
  if (digits > 8) digits = 8;
  lua_pushlstring(lua, all + 8 - digits, (size_t)digits);
  return 1;
}

/* host.random(state) is the next state of `drand48`, which Redis uses. */
static int next_random(lua_State *lua) {
  uint64_t state = (uint64_t)luaL_checknumber(lua, 1);
  lua_pushnumber(lua, (double)((state * 0x5DEECE66D + 11) % (UINT64_C(1) << 48)));
  return 1;
}

/* Adds `bit` and `random` to the table on top of the stack. */
void add_numbers(lua_State *lua) {
  static const luaL_Reg bit[] = {
      {"tobit", tobit},   {"bnot", bnot},       {"bswap", bswap}, {"band", band}, {"bor", bor},
      {"bxor", bxor},     {"lshift", lshift},   {"rol", rol},     {"ror", ror},   {"tohex", tohex},
      {"rshift", rshift}, {"arshift", arshift}, {NULL, NULL},
  };
  lua_newtable(lua);
  luaL_register(lua, NULL, bit);
  lua_setfield(lua, -2, "bit");
  lua_pushcfunction(lua, next_random);
  lua_setfield(lua, -2, "random");
}
