// Two bugs of libraft 0.15.0, through its public API and its own test fixture.
// Each _bug test fails, and its _control passes.

#include <raft.h>
#include <raft/fixture.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { SERVERS = 4, WAIT_MS = 60000 };

static struct raft_fixture cluster;
static bool has_write[SERVERS];

static void require(bool condition, const char *what) {
    if (!condition) {
        fprintf(stderr, "the setup has failed: %s\n", what);
        exit(2);
    }
}

static struct raft *server(unsigned i) { return raft_fixture_get(&cluster, i); }

static int apply(struct raft_fsm *fsm, const struct raft_buffer *command, void **result) {
    *(bool *)fsm->data = true;
    *result = NULL;
    return 0;
}

// Only the servers whose bits are set can reach each other.
static void connect_only(unsigned group) {
    for (unsigned from = 0; from < SERVERS; from++) {
        for (unsigned to = 0; to < SERVERS; to++) {
            if (from == to) {
                continue;
            }
            if ((group >> from & 1) && (group >> to & 1)) {
                raft_fixture_desaturate(&cluster, from, to);
            } else {
                raft_fixture_saturate(&cluster, from, to);
            }
        }
    }
}

static bool becomes_leader(unsigned i) {
    return raft_fixture_step_until_state_is(&cluster, i, RAFT_LEADER, WAIT_MS);
}

static bool commits_its_log(unsigned i) {
    return raft_fixture_step_until_applied(&cluster, i, raft_last_index(server(i)), WAIT_MS);
}

static void commit_barrier(unsigned i) {
    static struct raft_barrier request;
    require(raft_barrier(server(i), &request, NULL) == 0 && commits_its_log(i), "barrier");
}

static void start(unsigned voters) {
    static struct raft_fsm machines[SERVERS];
    memset(&cluster, 0, sizeof cluster);
    require(raft_fixture_initialize(&cluster) == 0, "initialize");
    for (unsigned i = 0; i < SERVERS; i++) {
        has_write[i] = false;
        machines[i] = (struct raft_fsm){.version = 1, .data = &has_write[i], .apply = apply};
        require(raft_fixture_grow(&cluster, &machines[i]) == 0, "grow");
    }
    struct raft_configuration initial;
    require(raft_fixture_configuration(&cluster, voters, &initial) == 0, "configuration");
    require(raft_fixture_bootstrap(&cluster, &initial) == 0, "bootstrap");
    require(raft_fixture_start(&cluster) == 0, "start");
}

// A leader may change the members before it has committed an entry in its term.
static bool keeps_the_write(bool barrier_first) {
    static struct raft_change changes[2];
    static struct raft_apply write;
    start(SERVERS);

    // Server 0 leads, is cut off, and appends the configuration {0, 1, 2}.
    require(becomes_leader(0), "first election");
    connect_only(0);
    require(raft_remove(server(0), &changes[0], server(3)->id, NULL) == 0, "first change");

    // Server 1 leads. With server 3 alone, it commits the configuration {1, 2, 3} and a write.
    connect_only(1 << 1 | 1 << 2 | 1 << 3);
    require(becomes_leader(1), "second election");
    if (barrier_first) {
        commit_barrier(1);
    }
    connect_only(1 << 1 | 1 << 3);
    if (raft_remove(server(1), &changes[1], server(0)->id, NULL) != 0) {
        return !barrier_first;  // To refuse an early change is correct.
    }
    struct raft_buffer command = {.base = raft_calloc(1, 8), .len = 8};
    require(raft_apply(server(1), &write, &command, 1, NULL) == 0 && commits_its_log(1), "write");

    // Servers 0 and 2 are a majority of {0, 1, 2}. A leader among them must have the write.
    connect_only(1 << 0 | 1 << 2);
    require(raft_fixture_step_until_state_is(&cluster, 0, RAFT_CANDIDATE, WAIT_MS), "step-down");
    if (!becomes_leader(0)) {
        return true;
    }
    commit_barrier(0);
    return has_write[0];
}

// A leader whose own removal is not committed never campaigns again, and refuses to vote for a shorter log.
static bool elects_a_leader(bool removal_arrives) {
    static struct raft_change change;
    start(2);
    require(becomes_leader(0), "election");
    commit_barrier(0);

    connect_only(removal_arrives ? 1 << 0 | 1 << 1 : 0);
    require(raft_remove(server(0), &change, server(0)->id, NULL) == 0, "change");
    require(raft_fixture_step_until_state_is(&cluster, 0, RAFT_FOLLOWER, WAIT_MS), "step-down");

    connect_only(1 << 0 | 1 << 1);
    return becomes_leader(1) || becomes_leader(0);
}

static const struct {
    const char *name;
    bool (*scenario)(bool);
    bool is_control;
    const char *failure;
} TESTS[] = {
    {"early_change_bug", keeps_the_write, false, "BUG: a leader lacks a committed write"},
    {"early_change_control", keeps_the_write, true, "FAILED"},
    {"self_removal_bug", elects_a_leader, false, "BUG: a healthy cluster elects no leader"},
    {"self_removal_control", elects_a_leader, true, "FAILED"},
};

// Runs the tests whose names contain the argument.
int main(int count, char **arguments) {
    bool has_failed = false;
    for (size_t i = 0; i < sizeof TESTS / sizeof *TESTS; i++) {
        if (count < 2 || strstr(TESTS[i].name, arguments[1])) {
            bool passes = TESTS[i].scenario(TESTS[i].is_control);
            printf("%s ... %s\n", TESTS[i].name, passes ? "ok" : TESTS[i].failure);
            has_failed |= !passes;
        }
    }
    return has_failed;
}
