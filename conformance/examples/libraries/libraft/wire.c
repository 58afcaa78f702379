#include "wire.h"
#include <string.h>

/* By the library's numbers for them. */
static const char *const KINDS[] =
    {"", "append", "appended", "request_vote", "vote", "snapshot", "timeout_now"};

json_int_t number(const json_t *object, const char *key) {
    return json_integer_value(json_object_get(object, key));
}

bool has_type(const json_t *object, const char *type) {
    return strcmp(json_string_value(json_object_get(object, "type")), type) == 0;
}

const char *address_of(raft_id id) {
    static const char *const addresses[SERVERS_MAX] = {"n0", "n1", "n2", "n3", "n4"};
    return addresses[id - 1];
}

struct raft_buffer to_buffer(const json_t *value) {
    char *text = json_dumps(value, JSON_ENCODE_ANY);
    return (struct raft_buffer){.base = text, .len = strlen(text)};
}

json_t *from_buffer(const struct raft_buffer *buffer) {
    return json_loadb(buffer->base, buffer->len, JSON_DECODE_ANY, NULL);
}

/* The role of each address. The library exports no decoder. Its encoding is a version byte and a count of
 * eight bytes, and then for each server an id of eight bytes, its address, and a byte for its role. */
static json_t *roles_to_json(const struct raft_buffer *encoded) {
    const char *bytes = encoded->base;
    const char *server = bytes + 9;
    json_t *roles = json_object();
    for (int left = bytes[1]; left > 0; left--) {
        const char *address = server + 8;
        const char *role = address + strlen(address) + 1;
        json_object_set(roles, address, json_integer(*role));
        server = role + 1;
    }
    return roles;
}

static struct raft_configuration roles_from_json(json_t *roles) {
    struct raft_configuration configuration = {0};
    for (void *it = json_object_iter(roles); it; it = json_object_iter_next(roles, it)) {
        const char *address = json_object_iter_key(it);
        raft_configuration_add(&configuration, address[1] - '0' + 1, address, number(roles, address));
    }
    return configuration;
}

json_t *entries_to_json(const struct raft_entry *entries, unsigned count) {
    json_t *list = json_array();
    for (unsigned i = 0; i < count; i++) {
        json_t *fields = json_pack("{sI}", "term", entries[i].term);
        if (entries[i].type == RAFT_COMMAND)
            json_object_set(fields, "put", from_buffer(&entries[i].buf));
        if (entries[i].type == RAFT_CHANGE)
            json_object_set(fields, "roles", roles_to_json(&entries[i].buf));
        json_array_append(list, fields);
    }
    return list;
}

struct raft_entry *entries_from_json(const json_t *list) {
    if (json_array_size(list) == 0)
        return NULL;
    struct raft_entry *entries = raft_calloc(json_array_size(list), sizeof *entries);
    for (size_t i = 0; i < json_array_size(list); i++) {
        const json_t *fields = json_array_get(list, i);
        const json_t *put = json_object_get(fields, "put");
        json_t *roles = json_object_get(fields, "roles");
        entries[i].term = number(fields, "term");
        if (roles) {
            struct raft_configuration configuration = roles_from_json(roles);
            entries[i].type = RAFT_CHANGE;
            raft_configuration_encode(&configuration, &entries[i].buf);
        } else {
            entries[i].type = put ? RAFT_COMMAND : RAFT_BARRIER;
            entries[i].buf = to_buffer(put ? put : json_null());
        }
        entries[i].batch = entries[i].buf.base;
    }
    return entries;
}

json_t *snapshot_to_json(const struct raft_snapshot *snapshot) {
    struct raft_buffer roles;
    raft_configuration_encode(&snapshot->configuration, &roles);
    return json_pack("{sI sI so sI so}", "index", snapshot->index, "term", snapshot->term, "roles",
                     roles_to_json(&roles), "roles_index", snapshot->configuration_index, "values",
                     from_buffer(snapshot->bufs));
}

struct raft_snapshot *snapshot_from_json(const json_t *fields) {
    struct raft_snapshot *snapshot = raft_malloc(sizeof *snapshot);
    snapshot->index = number(fields, "index");
    snapshot->term = number(fields, "term");
    snapshot->configuration = roles_from_json(json_object_get(fields, "roles"));
    snapshot->configuration_index = number(fields, "roles_index");
    snapshot->n_bufs = 1;
    snapshot->bufs = raft_malloc(sizeof *snapshot->bufs);
    snapshot->bufs[0] = to_buffer(json_object_get(fields, "values"));
    return snapshot;
}

/* Each number that `fields` has goes into the message, and each other one from the message into `fields`. */
static void exchange_numbers(struct raft_message *message, json_t *fields) {
#define EXCHANGE(kind, name)                                                                                 \
    if (json_object_get(fields, #name))                                                                      \
        message->kind.name = number(fields, #name);                                                          \
    else                                                                                                     \
        json_object_set(fields, #name, json_integer(message->kind.name))
    switch (message->type) {
    case RAFT_IO_APPEND_ENTRIES:
        EXCHANGE(append_entries, term);
        EXCHANGE(append_entries, prev_log_index);
        EXCHANGE(append_entries, prev_log_term);
        EXCHANGE(append_entries, leader_commit);
        break;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        EXCHANGE(append_entries_result, term);
        EXCHANGE(append_entries_result, rejected);
        EXCHANGE(append_entries_result, last_log_index);
        break;
    case RAFT_IO_REQUEST_VOTE:
        EXCHANGE(request_vote, term);
        EXCHANGE(request_vote, candidate_id);
        EXCHANGE(request_vote, last_log_index);
        EXCHANGE(request_vote, last_log_term);
        EXCHANGE(request_vote, disrupt_leader);
        EXCHANGE(request_vote, pre_vote);
        break;
    case RAFT_IO_REQUEST_VOTE_RESULT:
        EXCHANGE(request_vote_result, term);
        EXCHANGE(request_vote_result, vote_granted);
        EXCHANGE(request_vote_result, pre_vote);
        break;
    case RAFT_IO_INSTALL_SNAPSHOT:
        EXCHANGE(install_snapshot, term);
        EXCHANGE(install_snapshot, last_index);
        EXCHANGE(install_snapshot, last_term);
        EXCHANGE(install_snapshot, conf_index);
        break;
    case RAFT_IO_TIMEOUT_NOW:
        EXCHANGE(timeout_now, term);
        EXCHANGE(timeout_now, last_log_index);
        EXCHANGE(timeout_now, last_log_term);
        break;
    }
}

json_t *message_to_json(const struct raft_message *message) {
    struct raft_message copy = *message;
    json_t *fields = json_pack("{ss}", "type", KINDS[message->type]);
    exchange_numbers(&copy, fields);
    if (message->type == RAFT_IO_APPEND_ENTRIES) {
        const struct raft_append_entries *append = &message->append_entries;
        json_object_set(fields, "entries", entries_to_json(append->entries, append->n_entries));
    }
    if (message->type == RAFT_IO_INSTALL_SNAPSHOT) {
        struct raft_buffer roles;
        raft_configuration_encode(&message->install_snapshot.conf, &roles);
        json_object_set(fields, "roles", roles_to_json(&roles));
        json_object_set(fields, "values", from_buffer(&message->install_snapshot.data));
    }
    return fields;
}

struct raft_message message_from_json(raft_id from, json_t *fields) {
    struct raft_message message = {.server_id = from, .server_address = address_of(from)};
    while (!has_type(fields, KINDS[message.type]))
        message.type++;
    exchange_numbers(&message, fields);
    if (message.type == RAFT_IO_APPEND_ENTRIES) {
        const json_t *entries = json_object_get(fields, "entries");
        message.append_entries.entries = entries_from_json(entries);
        message.append_entries.n_entries = json_array_size(entries);
    }
    if (message.type == RAFT_IO_INSTALL_SNAPSHOT) {
        message.install_snapshot.conf = roles_from_json(json_object_get(fields, "roles"));
        message.install_snapshot.data = to_buffer(json_object_get(fields, "values"));
    }
    return message;
}
