/* `cjson.encode`, with the default settings that it has in Redis. As there, it takes time and memory, but no
 * instructions. */

#include "json.h"
#include <math.h>
#include <stdio.h>

static void add_value(Text *text, int depth);

static void refuse(lua_State *lua, int place, const char *why) {
  luaL_error(lua, "Cannot serialise %s: %s", luaL_typename(lua, place), why);
}

static void add_word(Text *text, const char *word) {
  add_bytes(text, word, strlen(word));
}

static void add_string(Text *text, int place) {
  size_t length;
  const char *bytes = lua_tolstring(text->lua, place, &length);
  add_byte(text, '"');
  for (size_t at = 0; at < length; at++) {
    unsigned char byte = bytes[at];
    const char *escaped = memchr(ESCAPED, byte, ESCAPES);
    if (escaped) {
      add_byte(text, '\\');
      add_byte(text, ESCAPE_LETTERS[escaped - ESCAPED]);
    } else if (byte < ' ' || byte == 127) {
      char code[8];
      snprintf(code, sizeof code, "\\u%04x", byte);
      add_word(text, code);
    } else {
      add_byte(text, byte);
    }
  }
  add_byte(text, '"');
}

static void add_number(Text *text, int place) {
  double number = lua_tonumber(text->lua, place);
  if (!isfinite(number)) refuse(text->lua, place, "must not be NaN or Inf");
  char digits[32];
  /* The first form gives the same digits, several times as fast. Only the second one knows -0. */
  if (number != 0 && fabs(number) < 1e14 && number == floor(number)) {
    snprintf(digits, sizeof digits, "%lld", (long long)number);
  } else {
    snprintf(digits, sizeof digits, "%.14g", number);
  }
  add_word(text, digits);
}

/* The length of the table on top of the stack if it is an array, and otherwise 0. */
static int array_length(lua_State *lua) {
  double last = 0, count = 0;
  for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1)) {
    double key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
    if (key < 1 || key >= 0x1p31 || floor(key) != key) {
      lua_pop(lua, 2);
      return 0;
    }
    last = fmax(last, key);
    count++;
  }
  if (last > 10 && last > 2 * count) refuse(lua, -1, "excessively sparse array");
  return (int)last;
}

static void add_array(Text *text, int length, int depth) {
  for (int place = 1; place <= length; place++) {
    add_byte(text, place == 1 ? '[' : ',');
    lua_rawgeti(text->lua, -1, place);
    add_value(text, depth);
  }
  add_byte(text, ']');
}

static void add_object(Text *text, int depth) {
  lua_State *lua = text->lua;
  add_byte(text, '{');
  lua_pushnil(lua);
  for (int count = 0; lua_next(lua, -2); count++) {
    if (count > 0) add_byte(text, ',');
    if (lua_type(lua, -2) == LUA_TSTRING) {
      add_string(text, -2);
    } else if (lua_type(lua, -2) == LUA_TNUMBER) {
      add_byte(text, '"');
      add_number(text, -2);
      add_byte(text, '"');
    } else {
      refuse(lua, -2, "table key must be a number or string");
    }
    add_byte(text, ':');
    add_value(text, depth);
  }
  add_byte(text, '}');
}

static void add_table(Text *text, int depth) {
  if (!can_nest(text->lua, depth)) luaL_error(text->lua, "Cannot serialise, excessive nesting (%d)", depth);
  int length = array_length(text->lua);
  if (length > 0) {
    add_array(text, length, depth);
  } else {
    add_object(text, depth);
  }
}

/* Pops a value that is inside `depth` tables. */
static void add_value(Text *text, int depth) {
  lua_State *lua = text->lua;
  switch (lua_type(lua, -1)) {
    case LUA_TSTRING: add_string(text, -1); break;
    case LUA_TNUMBER: add_number(text, -1); break;
    case LUA_TBOOLEAN: add_word(text, lua_toboolean(lua, -1) ? "true" : "false"); break;
    case LUA_TTABLE: add_table(text, depth + 1); break;
    /* `cjson.null` is the only userdata that a script can have. */
    case LUA_TLIGHTUSERDATA:
    case LUA_TNIL: add_word(text, "null"); break;
    default: refuse(lua, -1, "type not supported");
  }
  lua_pop(lua, 1);
}

int json_encode(lua_State *lua) {
  Text text = begin_call(lua);
  lua_pushvalue(lua, 1);
  add_value(&text, 0);
  lua_pushlstring(lua, text.bytes, text.length);
  return 1;
}
