/* The interpreter of scripts. A server starts it as a child, and trusts nothing that it says.
 *
 * This file has what Lua cannot do itself: the bounds on memory and instructions, and reading and writing the items that
 * `channel.rs` describes. The server sends the rest of the program first. `serve.lua` is its last part. */

#include "json.h"
#include <lauxlib.h>
#include <lua.h>
#include <lualib.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

int confine(void);
void add_numbers(lua_State *lua);

/* A script that meets a bound ends the process, so it cannot catch that. `process.rs` knows these exit codes. */
enum { BROKEN = 1, TOO_LONG = 10, TOO_MUCH_MEMORY = 11 };
enum { MEMORY_BYTES_MAX = 32 << 20, COUNTED_AFTER = 100 };

static double instructions_left;

static void *allocate(void *unused, void *block, size_t old_bytes, size_t bytes) {
  static size_t used;
  (void)unused;
  used -= old_bytes;
  if (bytes > MEMORY_BYTES_MAX - used) _exit(TOO_MUCH_MEMORY);
  used += bytes;
  if (bytes == 0) {
    free(block);
    return NULL;
  }
  block = realloc(block, bytes);
  if (!block) _exit(TOO_MUCH_MEMORY);
  return block;
}

static void count(lua_State *lua, lua_Debug *place) {
  (void)lua, (void)place;
  instructions_left -= COUNTED_AFTER;
  if (instructions_left <= 0) _exit(TOO_LONG);
}

/* host.allow(instructions) counts from now on, or stops counting without an argument. Returns how many were left. */
static int allow(lua_State *lua) {
  int counts = lua_isnumber(lua, 1);
  double left = instructions_left;
  instructions_left = lua_tonumber(lua, 1);
  lua_sethook(lua, counts ? count : NULL, LUA_MASKCOUNT, COUNTED_AFTER);
  lua_pushnumber(lua, left);
  return 1;
}

/* host.send(tag, number or text) */
static int send_item(lua_State *lua) {
  size_t bytes = 0;
  const char *text = lua_type(lua, 2) == LUA_TSTRING ? lua_tolstring(lua, 2, &bytes) : NULL;
  double number = text ? (double)bytes : lua_tonumber(lua, 2);
  putchar(*luaL_checkstring(lua, 1));
  fwrite(&number, sizeof number, 1, stdout);
  if (text) fwrite(text, 1, bytes, stdout);
  return 0;
}

/* host.flush() ends a message. */
static int flush(lua_State *lua) {
  (void)lua;
  if (fflush(stdout) != 0) _exit(BROKEN);
  return 0;
}

static void read_all(void *to, size_t bytes) {
  if (fread(to, 1, bytes, stdin) != bytes) _exit(BROKEN);
}

/* host.receive() returns a tag, and a number or a text. */
static int receive_item(lua_State *lua) {
  char tag;
  double number;
  read_all(&tag, 1);
  read_all(&number, sizeof number);
  lua_pushlstring(lua, &tag, 1);
  if (tag < 'A' || tag > 'Z') {
    lua_pushnumber(lua, number);
    return 2;
  }
  size_t bytes = (size_t)number;
  char *text = malloc(bytes + 1);
  if (!text) _exit(TOO_MUCH_MEMORY);
  read_all(text, bytes);
  lua_pushlstring(lua, text, bytes);
  free(text);
  return 2;
}

/* Adds `cjson` to the table on top of the stack. */
static void add_cjson(lua_State *lua) {
  static const luaL_Reg cjson[] = {{"encode", json_encode}, {"decode", json_decode}, {NULL, NULL}};
  lua_newtable(lua);
  luaL_register(lua, NULL, cjson);
  lua_pushlightuserdata(lua, NULL);
  lua_setfield(lua, -2, "null");
  lua_setfield(lua, -2, "cjson");
}

/* Each part of the program comes with its name, and what it returns becomes that field of `host`. */
static const char LOAD_PARTS[] =
    "while true do "
    "  local _, name = host.receive() "
    "  local _, source = host.receive() "
    "  host[name] = assert(loadstring(source, '@' .. name))(host) "
    "end";

int main(void) {
  static char input[1 << 16], output[1 << 16];
  static const lua_CFunction libraries[] = {luaopen_base, luaopen_string, luaopen_table, luaopen_math};
  static const luaL_Reg host[] = {
      {"allow", allow}, {"send", send_item}, {"flush", flush}, {"receive", receive_item}, {NULL, NULL},
  };
  /* A service manager sends these to all processes of a service. The server finishes its scripts, and then
   * ends this one. */
  signal(SIGTERM, SIG_IGN);
  signal(SIGINT, SIG_IGN);
  signal(SIGHUP, SIG_IGN);
  setvbuf(stdin, input, _IOFBF, sizeof input);
  setvbuf(stdout, output, _IOFBF, sizeof output);
  int is_confined = confine();
  lua_State *lua = lua_newstate(allocate, NULL);
  for (size_t place = 0; place < sizeof libraries / sizeof *libraries; place++) {
    lua_pushcfunction(lua, libraries[place]);
    lua_call(lua, 0, 0);
  }
  luaL_register(lua, "host", host);
  add_numbers(lua);
  add_cjson(lua);
  lua_pushboolean(lua, is_confined);
  lua_setfield(lua, -2, "is_confined");
  if (luaL_loadstring(lua, LOAD_PARTS) == 0) lua_pcall(lua, 0, 0, 0);
  return BROKEN;
}
