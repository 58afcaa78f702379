/* libraft, the Raft of dqlite, unchanged, behind the lines of specs/your-code/your-node.md.
 *
 * Each call of the library to its disk is one record, and the sync of that record runs the call's callback.
 * The calls for term and vote have none: they block in the library's own backend. So outputs wait for those
 * records.
 *
 * A read first commits a barrier, which only a leader can do. So the adapter reads only at the leader. To
 * read at followers too, pass `--offer reads=stale --limit barriers=false`.
 */
#include "wire.h"
#include <stdlib.h>
#include <string.h>

static const char OFFERS[] =
    "{\"levels\": [\"quorum\"], \"reads\": \"linearizable\", \"links\": \"ordered\","
    " \"replicas\": [3, 3, 4, 5], \"membership\": true, \"actions\": [\"transfer\"], \"limits\":"
    " {\"barriers\": [true], \"snapshot_threshold\": [1024, 2, 5], \"snapshot_trailing\": [1, 4]}}";

/* The timeouts. Any other input takes one unit of time, which shows when the library restarts its timer. */
enum { HEARTBEAT = 1 << 16, ELECTION = 8 * HEARTBEAT };

/* A call of the library that has not completed. */
struct call {
    enum { TRUNCATE, BLOCKING, APPEND, SAVE, LOAD, SEND } kind;
    void *request;
    /* The outputs that a blocking call holds back, or the snapshot that is saved. */
    json_t *content;
    struct call *next;
};

static struct replica {
    struct raft raft;
    struct raft_io io;
    struct raft_fsm fsm;
    raft_io_tick_cb tick;
    raft_io_recv_cb receive;
    raft_time now;
    raft_term written_term;
    /* The calls that complete with a sync, and those that complete at the end of the step. */
    struct call *unsynced, *immediate;
    json_t *start, *values, *snapshot, *answer;
} replica;

/* Memory. A crash runs no destructor, so nothing is freed until the next start frees everything. */

static struct block {
    struct block *previous;
    size_t size;
} *newest_block;

static void fail(const char *why) {
    fprintf(stderr, "%s\n", why);
    exit(1);
}

static void *allocate(size_t size) {
    struct block *block = calloc(1, sizeof *block + size);
    if (!block)
        abort();
    block->previous = newest_block;
    block->size = size;
    newest_block = block;
    return block + 1;
}

static void free_all(void) {
    while (newest_block) {
        struct block *block = newest_block;
        newest_block = block->previous;
        free(block);
    }
}

static void free_later(void *memory) {}
static void library_free(void *heap, void *memory) {}
static void *library_malloc(void *heap, size_t size) { return allocate(size); }
static void *library_calloc(void *heap, size_t count, size_t size) { return allocate(count * size); }

static void *library_realloc(void *heap, void *memory, size_t size) {
    if (!memory)
        return allocate(size);
    const struct block *old = (struct block *)memory - 1;
    return size <= old->size ? memory : memcpy(allocate(size), memory, old->size);
}

/* Outputs, and calls that complete later. */

static void emit(json_t *output) {
    const char *list = json_object_get(output, "to") ? "messages" : "replies";
    json_array_append(json_object_get(replica.answer, list), output);
}

static void emit_after_blocking_calls(json_t *output) {
    json_t *held = NULL;
    for (const struct call *call = replica.unsynced; call; call = call->next)
        if (call->kind == BLOCKING)
            held = call->content;
    if (held)
        json_array_append(held, output);
    else
        emit(output);
}

/* A call with a `record` completes when that is synced. */
static int begin(int kind, void *request, json_t *record) {
    struct call **end = record ? &replica.unsynced : &replica.immediate;
    while (*end)
        end = &(*end)->next;
    *end = allocate(sizeof **end);
    (*end)->kind = kind;
    (*end)->request = request;
    (*end)->content = kind == SAVE ? json_object_get(record, "snapshot") : json_array();
    if (record)
        json_array_append(json_object_get(replica.answer, "records"), record);
    return 0;
}

static void complete_first(struct call **queue) {
    const struct call *call = *queue;
    void *request = call->request;
    *queue = call->next;
    switch (call->kind) {
    case TRUNCATE:
        break;
    case BLOCKING:
        for (size_t i = 0; i < json_array_size(call->content); i++)
            emit(json_array_get(call->content, i));
        break;
    case APPEND:
        ((struct raft_io_append *)request)->cb(request, 0);
        break;
    case SAVE:
        replica.snapshot = call->content;
        ((struct raft_io_snapshot_put *)request)->cb(request, 0);
        break;
    case LOAD:
        if (!replica.snapshot)
            fail("the library asks for a snapshot before one is saved");
        ((struct raft_io_snapshot_get *)request)->cb(request, snapshot_from_json(replica.snapshot), 0);
        break;
    case SEND:
        ((struct raft_io_send *)request)->cb(request, 0);
        break;
    }
}

/* The library's disk, network and clock. */

/* What `raft_bootstrap` writes. A server that joins has an empty log. */
static json_t *first_log(void) {
    if (json_object_get(replica.start, "joins"))
        return json_array();
    json_t *roles = json_object();
    for (raft_id id = 1; id <= json_array_size(json_object_get(replica.start, "peers")) + 1; id++)
        json_object_set(roles, address_of(id), json_integer(RAFT_VOTER));
    return json_pack("[{si so}]", "term", 1, "roles", roles);
}

static int load(struct raft_io *io, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot,
                raft_index *first, struct raft_entry **entries, size_t *count) {
    const json_t *records = json_object_get(replica.start, "records");
    json_t *log = first_log();
    *term = json_array_size(log);
    *vote = 0;
    *first = 1;
    for (size_t i = 0; i < json_array_size(records); i++) {
        const json_t *record = json_array_get(records, i);
        if (has_type(record, "vote")) {
            *term = number(record, "term");
            *vote = number(record, "for");
        } else if (has_type(record, "append")) {
            json_array_extend(log, json_object_get(record, "entries"));
        } else if (has_type(record, "truncate")) {
            while (json_array_remove(log, number(record, "from") - *first) == 0) {}
        } else {
            replica.snapshot = json_object_get(record, "snapshot");
            /* Without trailing entries, the snapshot is the leader's and replaces the log. */
            if (number(record, "trailing") == 0)
                log = json_array();
            for (; *first + number(record, "trailing") <= number(replica.snapshot, "index"); ++*first)
                json_array_remove(log, 0);
        }
    }
    replica.written_term = *term;
    *snapshot = replica.snapshot ? snapshot_from_json(replica.snapshot) : NULL;
    *entries = entries_from_json(log);
    *count = json_array_size(log);
    return 0;
}

static int write_vote(raft_term term, raft_id vote) {
    replica.written_term = term;
    return begin(BLOCKING, NULL, json_pack("{ss sI sI}", "type", "vote", "term", term, "for", vote));
}

static int set_term(struct raft_io *io, raft_term term) { return write_vote(term, 0); }
static int set_vote(struct raft_io *io, raft_id vote) { return write_vote(replica.written_term, vote); }

static int append(struct raft_io *io, struct raft_io_append *request, const struct raft_entry *entries,
                  unsigned count, raft_io_append_cb callback) {
    json_t *record = json_pack("{ss so}", "type", "append", "entries", entries_to_json(entries, count));
    request->cb = callback;
    return begin(APPEND, request, record);
}

static int truncate_log(struct raft_io *io, raft_index from) {
    return begin(TRUNCATE, NULL, json_pack("{ss sI}", "type", "truncate", "from", from));
}

static int save_snapshot(struct raft_io *io, unsigned trailing, struct raft_io_snapshot_put *request,
                         const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb callback) {
    json_t *record = json_pack("{ss si}", "type", "snapshot", "trailing", trailing);
    json_object_set(record, "snapshot", snapshot_to_json(snapshot));
    request->cb = callback;
    return begin(SAVE, request, record);
}

static int load_snapshot(struct raft_io *io, struct raft_io_snapshot_get *request,
                         raft_io_snapshot_get_cb callback) {
    request->cb = callback;
    return begin(LOAD, request, NULL);
}

static int send_message(struct raft_io *io, struct raft_io_send *request, const struct raft_message *message,
                        raft_io_send_cb callback) {
    /* A follower that knows no leader. */
    if (message->server_id == 0)
        return RAFT_NOCONNECTION;
    if (message->server_id > SERVERS_MAX)
        fail("the library sends a message to a server that does not exist");
    json_t *envelope =
        json_pack("{sI so}", "to", message->server_id - 1, "message", message_to_json(message));
    emit_after_blocking_calls(envelope);
    request->cb = callback;
    return callback ? begin(SEND, request, NULL) : 0;
}

static int listen_to(struct raft_io *io, unsigned period, raft_io_tick_cb tick, raft_io_recv_cb receive) {
    replica.tick = tick;
    replica.receive = receive;
    return 0;
}

static int init(struct raft_io *io, raft_id id, const char *address) { return 0; }
static raft_time now(struct raft_io *io) { return replica.now; }
static int shortest(struct raft_io *io, int min, int max) { return min; }

/* The store, and its clients. A put is an object with one key. */

static int apply(struct raft_fsm *fsm, const struct raft_buffer *put, void **result) {
    return json_object_update(replica.values, from_buffer(put));
}

static int take_snapshot(struct raft_fsm *fsm, struct raft_buffer **buffers, unsigned *count) {
    *count = 1;
    *buffers = allocate(sizeof **buffers);
    **buffers = to_buffer(replica.values);
    return 0;
}

static int restore(struct raft_fsm *fsm, struct raft_buffer *buffer) {
    replica.values = from_buffer(buffer);
    return 0;
}

static void reply(const json_t *request, const char *type, json_t *value, raft_index index) {
    json_t *at = json_pack("{si sI}", "epoch", 0, "index", index);
    emit_after_blocking_calls(
        json_pack("{sI ss sO? so}", "id", number(request, "id"), "type", type, "value", value, "at", at));
}

static void on_applied(struct raft_apply *put, int status, void *result) {
    reply(put->data, status == 0 ? "written" : "unknown", NULL, put->index);
}

static void propose(json_t *request) {
    const char *key = json_string_value(json_object_get(request, "key"));
    struct raft_buffer command = to_buffer(json_pack("{sO}", key, json_object_get(request, "value")));
    struct raft_apply *put = allocate(sizeof *put);
    put->data = request;
    if (raft_apply(&replica.raft, put, &command, 1, on_applied) != 0)
        reply(request, "not_leader", NULL, 0);
}

static void on_barrier(struct raft_barrier *barrier, int status) {
    for (size_t i = 0; i < json_array_size(barrier->data); i++) {
        const json_t *get = json_array_get(barrier->data, i);
        json_t *value = json_object_get(replica.values, json_string_value(json_object_get(get, "key")));
        if (status == 0)
            reply(get, "value", value, raft_last_applied(&replica.raft));
        else
            reply(get, "not_leader", NULL, 0);
    }
}

/* The gets of a batch wait for one barrier. Without `barriers`, any replica answers at once. */
static void serve(const json_t *requests) {
    struct raft_barrier *barrier = allocate(sizeof *barrier);
    barrier->data = json_array();
    for (size_t i = 0; i < json_array_size(requests); i++) {
        json_t *request = json_array_get(requests, i);
        if (has_type(request, "get"))
            json_array_append(barrier->data, request);
        else
            propose(request);
    }
    if (json_is_false(json_object_get(json_object_get(replica.start, "limits"), "barriers")))
        on_barrier(barrier, 0);
    else if (json_array_size(barrier->data) > 0 && raft_barrier(&replica.raft, barrier, on_barrier) != 0)
        on_barrier(barrier, RAFT_NOTLEADER);
}

/* Membership. The library adds a server as a spare, and promotes it in a second change. */

static void promote(struct raft_change *change, int status) {
    if (status == 0)
        raft_assign(&replica.raft, change, json_integer_value(change->data) + 1, RAFT_VOTER, NULL);
}

/* Begins the first change towards `wanted` that the library accepts. */
static void change_members(const json_t *wanted) {
    struct raft *raft = &replica.raft;
    struct raft_change *change = allocate(sizeof *change);
    bool is_wanted[SERVERS_MAX + 1] = {false};
    for (size_t i = 0; i < json_array_size(wanted); i++) {
        change->data = json_array_get(wanted, i);
        raft_id id = json_integer_value(change->data) + 1;
        is_wanted[id] = true;
        if (raft_add(raft, change, id, address_of(id), promote) == 0 ||
            raft_assign(raft, change, id, RAFT_VOTER, NULL) == 0)
            return;
    }
    for (raft_id id = 1; id <= SERVERS_MAX; id++)
        if (!is_wanted[id] && raft_remove(raft, change, id, NULL) == 0)
            return;
}

static json_t *voters(void) {
    const struct raft_configuration *configuration = &replica.raft.configuration;
    json_t *ids = json_array();
    for (unsigned i = 0; i < configuration->n; i++)
        if (configuration->servers[i].role == RAFT_VOTER)
            json_array_append(ids, json_integer(configuration->servers[i].id - 1));
    return ids;
}

/* The lines. */

static void start(json_t *input) {
    struct raft *raft = &replica.raft;
    const json_t *limits = json_object_get(input, "limits");
    raft_id id = number(input, "id") + 1;
    replica.start = input;
    replica.values = json_object();
    replica.fsm =
        (struct raft_fsm){.version = 1, .apply = apply, .snapshot = take_snapshot, .restore = restore};
    replica.io = (struct raft_io){
        .version = 1,
        .init = init,
        .load = load,
        .start = listen_to,
        .set_term = set_term,
        .set_vote = set_vote,
        .send = send_message,
        .append = append,
        .truncate = truncate_log,
        .snapshot_put = save_snapshot,
        .snapshot_get = load_snapshot,
        .time = now,
        .random = shortest,
    };
    if (raft_init(raft, &replica.io, &replica.fsm, id, address_of(id)) != 0)
        fail(raft_errmsg(raft));
    raft_set_heartbeat_timeout(raft, HEARTBEAT);
    raft_set_election_timeout(raft, ELECTION);
    raft_set_install_snapshot_timeout(raft, ELECTION);
    raft_set_max_catch_up_round_duration(raft, 5 * ELECTION);
    raft_set_pre_vote(raft, json_is_true(json_object_get(limits, "pre_vote")));
    raft_set_snapshot_threshold(raft, number(limits, "snapshot_threshold"));
    raft_set_snapshot_trailing(raft, number(limits, "snapshot_trailing"));
    if (raft_start(raft) != 0)
        fail(raft_errmsg(raft));
    json_object_set(replica.answer, "offers", json_loads(OFFERS, 0, NULL));
}

static void step(json_t *input) {
    struct raft *raft = &replica.raft;
    bool has_led = raft_state(raft) == RAFT_LEADER;
    replica.now++;
    if (has_type(input, "start")) {
        start(input);
    } else if (has_type(input, "timeout")) {
        replica.now += has_led ? HEARTBEAT : ELECTION;
        replica.tick(&replica.io);
    } else if (has_type(input, "message")) {
        json_t *fields = json_object_get(input, "message");
        struct raft_message message = message_from_json(number(input, "from") + 1, fields);
        replica.receive(&replica.io, &message);
    } else if (has_type(input, "synced")) {
        for (json_int_t left = number(input, "count"); left > 0; left--)
            complete_first(&replica.unsynced);
    } else if (has_type(input, "requests")) {
        serve(json_object_get(input, "requests"));
    } else if (has_type(input, "members")) {
        change_members(json_object_get(input, "members"));
    } else if (has_type(input, "action")) {
        raft_transfer(raft, allocate(sizeof(struct raft_transfer)), 0, NULL);
    }
    while (replica.immediate)
        complete_first(&replica.immediate);
    if (raft_state(raft) == RAFT_UNAVAILABLE)
        fail("the library has made itself unavailable");
    bool leads = raft_state(raft) == RAFT_LEADER;
    if (leads)
        json_object_set(replica.answer, "leads", json_integer(raft->current_term));
    if (has_type(input, "timeout") || leads != has_led || raft->election_timer_start == replica.now)
        json_object_set(replica.answer, "timer", json_string(leads ? "heartbeat" : "election"));
    json_object_set(replica.answer, "members", voters());
}

int main(void) {
    static struct raft_heap heap = {
        .malloc = library_malloc, .calloc = library_calloc, .realloc = library_realloc, .free = library_free};
    raft_heap_set(&heap);
    json_set_alloc_funcs(allocate, free_later);
    char *line = NULL;
    size_t capacity = 0;
    while (getline(&line, &capacity, stdin) > 0) {
        json_t *input = json_loads(line, 0, NULL);
        if (has_type(input, "start")) {
            free_all();
            memset(&replica, 0, sizeof replica);
            input = json_loads(line, 0, NULL);
        }
        replica.answer = json_pack("{s[] s[] s[]}", "records", "messages", "replies");
        json_object_set(replica.answer, "seq", json_object_get(input, "seq"));
        step(input);
        puts(json_dumps(replica.answer, JSON_COMPACT));
        fflush(stdout);
    }
    free(line);
    return 0;
}
