/* The library's entries, snapshots and messages as JSON. The library counts its servers from 1. */
#include <jansson.h>
#include <raft.h>

#define SERVERS_MAX 5

json_int_t number(const json_t *object, const char *key);
bool has_type(const json_t *object, const char *type);
const char *address_of(raft_id id);

struct raft_buffer to_buffer(const json_t *value);
json_t *from_buffer(const struct raft_buffer *buffer);

json_t *entries_to_json(const struct raft_entry *entries, unsigned count);
struct raft_entry *entries_from_json(const json_t *list);

json_t *snapshot_to_json(const struct raft_snapshot *snapshot);
struct raft_snapshot *snapshot_from_json(const json_t *fields);

json_t *message_to_json(const struct raft_message *message);
struct raft_message message_from_json(raft_id from, json_t *fields);
