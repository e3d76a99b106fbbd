// An LD_PRELOAD library that makes fdatasync and the writes to files opened with O_DSYNC take 1 ms longer, like a
// network volume. Concurrent calls wait independently.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static void wait_for_disk(void) {
  struct timespec left = {.tv_nsec = 1000000};
  while (nanosleep(&left, &left) != 0 && errno == EINTR) continue;
}

#define DELAY(name, Target, Count, Offset, condition)               \
  ssize_t name(int fd, Target target, Count count, Offset offset) { \
    static __thread __typeof__(name) *next;                         \
    if (next == NULL) next = dlsym(RTLD_NEXT, #name);               \
    if (condition) wait_for_disk();                                 \
    return next(fd, target, count, offset);                         \
  }

#define IS_SYNCED (fcntl(fd, F_GETFL) & O_DSYNC)
DELAY(pwrite, const void *, size_t, off_t, IS_SYNCED)
DELAY(pwrite64, const void *, size_t, off64_t, IS_SYNCED)
DELAY(pwritev, const struct iovec *, int, off_t, IS_SYNCED)
DELAY(pwritev64, const struct iovec *, int, off64_t, IS_SYNCED)

int fdatasync(int fd) {
  static __thread __typeof__(fdatasync) *next;
  if (next == NULL) next = dlsym(RTLD_NEXT, "fdatasync");
  wait_for_disk();
  return next(fd);
}
