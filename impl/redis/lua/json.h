/* What `cjson.encode` and `cjson.decode` share. */

#include <lauxlib.h>
#include <lua.h>
#include <string.h>

int json_encode(lua_State *lua);
int json_decode(lua_State *lua);

/* The bytes that are written as a backslash and a letter, and those letters. */
static const char ESCAPED[] = "\"\\/\b\f\n\r\t", ESCAPE_LETTERS[] = "\"\\/bfnrt";
enum { ESCAPES = sizeof ESCAPED - 1 };

/* Whether there may be a table at this depth. Then the stack has room for it, a key, a value, and an
 * error. */
static inline int can_nest(lua_State *lua, int depth) {
  return depth <= 1000 && lua_checkstack(lua, 6);
}

/* A text that grows. Its bytes are a userdata on the stack, so they count towards the script's memory, and an
 * error leaks nothing. */
typedef struct {
  lua_State *lua;
  char *bytes;
  size_t length, room;
} Text;

enum { TEXT_PLACE = 2 };

/* Checks that the function has one argument, and returns an empty text. */
static inline Text begin_call(lua_State *lua) {
  luaL_argcheck(lua, lua_gettop(lua) == 1, 1, "expected 1 argument");
  size_t room = 256;
  return (Text){lua, lua_newuserdata(lua, room), 0, room};
}

static inline void add_bytes(Text *text, const char *bytes, size_t length) {
  if (length > text->room - text->length) {
    text->room = 2 * (text->length + length);
    text->bytes = memcpy(lua_newuserdata(text->lua, text->room), text->bytes, text->length);
    lua_replace(text->lua, TEXT_PLACE);
  }
  memcpy(text->bytes + text->length, bytes, length);
  text->length += length;
}

static inline void add_byte(Text *text, char byte) {
  add_bytes(text, &byte, 1);
}
