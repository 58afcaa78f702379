/* Loaded into one node with LD_PRELOAD. A file in the folder $FAULTS switches a fault on:
 *
 *   hang    syncs of files whose path has the file's text do not return
 *   slow    each sync takes so many microseconds more
 *   fail    syncs fail
 *   skip    syncs of files whose path has the file's text do nothing, and succeed
 *   ruin    the next write to the log ruins the blocks that it covers, and the power fails
 *   unread  reads of the tables fail with this errno
 *   once    the same for one read
 *   crawl   each read of a block of the tables takes so many microseconds more
 *   clock   the time of day is wrong by so many seconds
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { TEXT = 512, BLOCK = 4096 };

/* Whether the fault is on. `text` gets what its file has. */
static int is_on(const char *fault, char text[TEXT]) {
    char path[TEXT];
    int error = errno;
    snprintf(path, sizeof path, "%s/%s", getenv("FAULTS"), fault);
    memset(text, 0, TEXT);
    int file = open(path, O_RDONLY);
    int has_read = file >= 0 && syscall(SYS_read, file, text, TEXT - 1) >= 0;
    if (file >= 0) close(file);
    errno = error;
    return has_read;
}

static int path_has(int file, const char *part) {
    char link[64], path[TEXT] = {0};
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    return readlink(link, path, sizeof path - 1) > 0 && strstr(path, part);
}

static int sync_with_faults(long call, int file) {
    char text[TEXT];
    while (is_on("hang", text) && path_has(file, text)) usleep(10000);
    if (is_on("skip", text) && path_has(file, text)) return 0;
    if (is_on("slow", text)) usleep(atoi(text));
    if (!is_on("fail", text)) return syscall(call, file);
    errno = EIO;
    return -1;
}

int fsync(int file) { return sync_with_faults(SYS_fsync, file); }
int fdatasync(int file) { return sync_with_faults(SYS_fdatasync, file); }

/* Whether a read of the file fails. It then sets errno. */
static int is_unreadable(int file) {
    char text[TEXT], once[TEXT];
    snprintf(once, sizeof once, "%s/once", getenv("FAULTS"));
    int fails = is_on("unread", text) && path_has(file, "/tables/");
    if (!fails) fails = is_on("once", text) && path_has(file, "/tables/") && unlink(once) == 0;
    if (fails) errno = atoi(text);
    return fails;
}

ssize_t read(int file, void *bytes, size_t count) {
    return is_unreadable(file) ? -1 : syscall(SYS_read, file, bytes, count);
}

ssize_t pread64(int file, void *bytes, size_t count, off64_t at) {
    char text[TEXT];
    if (is_on("crawl", text) && path_has(file, "/tables/")) usleep(atoi(text));
    return is_unreadable(file) ? -1 : syscall(SYS_pread64, file, bytes, count, at);
}

ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t at) {
    static char junk[BLOCK] __attribute__((aligned(BLOCK)));
    char text[TEXT];
    if (is_on("ruin", text) && path_has(file, ".seg")) {
        memset(junk, 0x5a, BLOCK);
        for (off64_t block = at / BLOCK * BLOCK; block < at + (off64_t)count; block += BLOCK)
            syscall(SYS_pwrite64, file, junk, BLOCK, block);
        kill(getpid(), SIGKILL);
    }
    return syscall(SYS_pwrite64, file, bytes, count, at);
}

int clock_gettime(clockid_t clock, struct timespec *now) {
    char text[TEXT];
    int failed = syscall(SYS_clock_gettime, clock, now);
    if (clock == CLOCK_REALTIME && is_on("clock", text)) now->tv_sec += atol(text);
    return failed;
}
