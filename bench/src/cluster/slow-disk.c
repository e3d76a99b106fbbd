// An LD_PRELOAD library that models the latency of a disk. Concurrent calls wait independently.
//
// SLOW_READ_US delays each read of up to 64 KiB from a table or a scan index, as if the page cache did not have it.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

static long read_us;

__attribute__((constructor)) static void configure(void) {
  read_us = atol(getenv("SLOW_READ_US") ?: "0");
  // The default would add 50 microseconds to each wait. Later threads inherit this.
  if (read_us > 0) prctl(PR_SET_TIMERSLACK, 1000);
}

static void wait_for_disk(long us) {
  struct timespec left = {.tv_sec = us / 1000000, .tv_nsec = us % 1000000 * 1000};
  while (us > 0 && nanosleep(&left, &left) != 0 && errno == EINTR) continue;
}

static int is_table(int fd) {
  char link[40], path[4096];
  snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
  ssize_t length = readlink(link, path, sizeof path - 1);
  if (length < 0) return 0;
  path[length] = 0;
  const char *suffix = strrchr(path, '.');
  return suffix != NULL && (strcmp(suffix, ".sst") == 0 || strcmp(suffix, ".keys") == 0);
}

#define DELAY(name, Target, Count, Offset, delay_us)                \
  ssize_t name(int fd, Target target, Count count, Offset offset) { \
    static thread_local typeof(name) *next;                         \
    if (next == NULL) next = dlsym(RTLD_NEXT, #name);               \
    wait_for_disk(delay_us);                                        \
    return next(fd, target, count, offset);                         \
  }

#define READ_US (read_us > 0 && count <= 65536 && is_table(fd) ? read_us : 0)
DELAY(pread, void *, size_t, off_t, READ_US)
DELAY(pread64, void *, size_t, off64_t, READ_US)
