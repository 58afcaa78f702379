/* Before the interpreter reads anything, it gives up all that it does not need. A script that takes over the process can
 * then compute, take memory up to a bound, and talk to the server.
 *
 * Without the filter of system calls, the child cannot open files or start processes, but it can still remove
 * files and send signals as the server's user. A child that has answered is not timed while it is idle. */

#define _GNU_SOURCE
#include <sys/resource.h>
#include <unistd.h>

static void limit(int resource, rlim_t most) {
  struct rlimit bound = {most, most};
  setrlimit(resource, &bound);
}

static void limit_resources(void) {
  /* Room for Lua's 32 MiB with the overhead of `malloc`, and for the stack. */
  limit(RLIMIT_AS, 256 << 20);
  limit(RLIMIT_STACK, 8 << 20);
  /* No core dump fits. With 0, Linux would still start the program that collects them. */
  limit(RLIMIT_CORE, 1);
  limit(RLIMIT_FSIZE, 0);
  limit(RLIMIT_NOFILE, 0);
  limit(RLIMIT_NPROC, 0);
}

#if defined(__linux__) && (defined(__x86_64__) || defined(__aarch64__))

#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <signal.h>
#include <stddef.h>
#include <sys/prctl.h>
#include <sys/syscall.h>

#ifdef __x86_64__
#define ARCHITECTURE AUDIT_ARCH_X86_64
#else
#define ARCHITECTURE AUDIT_ARCH_AARCH64
#endif

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define REFUSE BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM)
#define REFUSE_UNLESS(value) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 1, 0), REFUSE
#define ALLOW(call) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 1), BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)

/* Returns whether the kernel now refuses all other system calls. */
int confine(void) {
  struct sock_filter rules[] = {
      LOAD(arch),
      REFUSE_UNLESS(ARCHITECTURE),
      LOAD(nr),
      ALLOW(SYS_read), ALLOW(SYS_readv), ALLOW(SYS_write), ALLOW(SYS_writev),
      ALLOW(SYS_brk), ALLOW(SYS_mmap), ALLOW(SYS_mremap), ALLOW(SYS_munmap),
      ALLOW(SYS_exit_group),
      REFUSE,
  };
  struct sock_fprog filter = {sizeof rules / sizeof *rules, rules};
  prctl(PR_SET_NAME, "katakv-lua");
  prctl(PR_SET_PDEATHSIG, SIGKILL);
#ifdef SYS_close_range
  /* A program that embeds the server may have files that its children inherit. */
  syscall(SYS_close_range, 3, ~0U, 0);
#endif
  limit_resources();
  prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
  prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &filter);
  /* Without the filter, this call cannot fail. */
  return syscall(SYS_getppid) == -1;
}

#else

int confine(void) {
  limit_resources();
  return 0;
}

#endif
