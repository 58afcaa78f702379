/* `cjson.decode`, with the default settings and the errors that it has in Redis. As there, a zero byte ends
 * the input, and a number is whatever `strtod` reads. Lua ends every string with a zero byte, so no function
 * here reads beyond the input. */

#include "json.h"
#include <ctype.h>
#include <stdlib.h>
#include <strings.h>

typedef struct {
  lua_State *lua;
  const char *input, *next;
  /* Where the value or the mark begins that is being read. */
  const char *token;
  /* The string that is being read. */
  Text text;
} Reader;

static void push_value(Reader *reader, int depth);

/* Skips spaces, and returns the first byte of the next token. */
static char peek(Reader *reader) {
  reader->next += strspn(reader->next, " \t\r\n");
  reader->token = reader->next;
  return *reader->next;
}

/* Skips `word` if it comes next. */
static int skip(Reader *reader, const char *word) {
  size_t length = strlen(word);
  if (strncmp(reader->next, word, length) != 0) return 0;
  reader->next += length;
  return 1;
}

static int skip_mark(Reader *reader, const char *mark) {
  peek(reader);
  return skip(reader, mark);
}

/* The UTF-16 unit of an escape such as \u00e9, or -1. */
static long read_unit(Reader *reader) {
  char digits[5] = {0};
  if (!skip(reader, "\\u")) return -1;
  for (int place = 0; place < 4; place++) {
    if (!isxdigit((unsigned char)*reader->next)) return -1;
    digits[place] = *reader->next++;
  }
  return strtol(digits, NULL, 16);
}

/* The code point of one such escape, or of a surrogate pair. Otherwise -1. */
static long read_code_point(Reader *reader) {
  long high = read_unit(reader);
  if (high < 0xD800 || high > 0xDFFF) return high;
  long low = read_unit(reader);
  if (high >= 0xDC00 || low < 0xDC00 || low > 0xDFFF) return -1;
  return 0x10000 + (high - 0xD800) * 0x400 + (low - 0xDC00);
}

static void add_utf8(Text *text, long code) {
  static const unsigned char FIRST[] = {0, 0xC0, 0xE0, 0xF0};
  int more = (code >= 0x80) + (code >= 0x800) + (code >= 0x10000);
  add_byte(text, FIRST[more] | code >> 6 * more);
  while (more-- > 0) add_byte(text, 0x80 | (code >> 6 * more & 0x3F));
}

/* Pushes the string that comes next. Or else returns what is wrong with it, and `token` is where. */
static const char *push_string(Reader *reader) {
  Text *text = &reader->text;
  text->length = 0;
  reader->next++;
  for (;;) {
    size_t plain = strcspn(reader->next, "\"\\");
    add_bytes(text, reader->next, plain);
    reader->next += plain;
    if (skip(reader, "\"")) break;
    const char *stop = reader->next;
    const char *letter = *stop ? memchr(ESCAPE_LETTERS, stop[1], ESCAPES) : NULL;
    if (letter) {
      add_byte(text, ESCAPED[letter - ESCAPE_LETTERS]);
      reader->next += 2;
      continue;
    }
    long code = read_code_point(reader);
    if (code < 0) {
      reader->token = stop;
      if (!*stop) return "unexpected end of string";
      return stop[1] == 'u' ? "invalid unicode escape code" : "invalid escape code";
    }
    add_utf8(text, code);
  }
  lua_pushlstring(reader->lua, text->bytes, text->length);
  return NULL;
}

/* Pushes the string, number, boolean or null that comes next. Or else returns what is wrong with it. */
static const char *push_scalar(Reader *reader) {
  const char *start = reader->next;
  if (*start == '"') return push_string(reader);
  if (skip(reader, "true") || skip(reader, "false")) {
    lua_pushboolean(reader->lua, *start == 't');
    return NULL;
  }
  if (skip(reader, "null")) {
    lua_pushlightuserdata(reader->lua, NULL);
    return NULL;
  }
  int is_number = isdigit((unsigned char)*start) || *start == '-' || *start == '+';
  int is_named_number = strncasecmp(start, "inf", 3) == 0 || strncasecmp(start, "nan", 3) == 0;
  if (!is_number && !is_named_number) return "invalid token";
  char *end;
  lua_pushnumber(reader->lua, strtod(start, &end));
  reader->next = end;
  return end == start ? "invalid number" : NULL;
}

/* The name of the token that comes next, or what is wrong with it. */
static const char *name_token(Reader *reader) {
  /* The last mark is the zero byte. */
  static const char MARKS[] = "{}[]:,";
  static const char *const MARK_NAMES[] = {
      "T_OBJ_BEGIN", "T_OBJ_END", "T_ARR_BEGIN", "T_ARR_END", "T_COLON", "T_COMMA", "T_END",
  };
  const char *mark = strchr(MARKS, peek(reader));
  if (mark) return MARK_NAMES[mark - MARKS];
  const char *wrong = push_scalar(reader);
  if (wrong) return wrong;
  switch (lua_type(reader->lua, -1)) {
    case LUA_TSTRING: return "T_STRING";
    case LUA_TNUMBER: return "T_NUMBER";
    case LUA_TBOOLEAN: return "T_BOOLEAN";
    default: return "T_NULL";
  }
}

/* Raises the error that the token at `start` is not `wanted`. */
static void expected(Reader *reader, const char *wanted, const char *start) {
  reader->next = start;
  const char *found = name_token(reader);
  int character = (int)(reader->token - reader->input) + 1;
  luaL_error(reader->lua, "Expected %s but found %s at character %d", wanted, found, character);
}

static void fill_array(Reader *reader, int depth) {
  if (skip_mark(reader, "]")) return;
  int length = 0;
  do {
    push_value(reader, depth);
    lua_rawseti(reader->lua, -2, ++length);
  } while (skip_mark(reader, ","));
  if (!skip(reader, "]")) expected(reader, "comma or array end", reader->next);
}

static void fill_object(Reader *reader, int depth) {
  if (skip_mark(reader, "}")) return;
  do {
    const char *start = reader->next;
    if (peek(reader) != '"' || push_string(reader)) expected(reader, "object key string", start);
    if (!skip_mark(reader, ":")) expected(reader, "colon", reader->next);
    push_value(reader, depth);
    lua_rawset(reader->lua, -3);
  } while (skip_mark(reader, ","));
  if (!skip(reader, "}")) expected(reader, "comma or object end", reader->next);
}

/* Pushes the value that comes next, which is inside `depth` tables. */
static void push_value(Reader *reader, int depth) {
  const char *start = reader->next;
  char first = peek(reader);
  if (first != '[' && first != '{') {
    if (push_scalar(reader)) expected(reader, "value", start);
    return;
  }
  reader->next++;
  if (!can_nest(reader->lua, ++depth)) {
    int character = (int)(reader->next - reader->input);
    luaL_error(reader->lua, "Found too many nested data structures (%d) at character %d", depth, character);
  }
  lua_newtable(reader->lua);
  (first == '[' ? fill_array : fill_object)(reader, depth);
}

int json_decode(lua_State *lua) {
  Text text = begin_call(lua);
  size_t length;
  const char *input = luaL_checklstring(lua, 1, &length);
  int is_wide = length >= 2 && (!input[0] || !input[1]);
  if (is_wide) luaL_error(lua, "JSON parser does not support UTF-16 or UTF-32");
  Reader reader = {lua, input, input, input, text};
  push_value(&reader, 0);
  if (peek(&reader)) expected(&reader, "the end", reader.next);
  return 1;
}
