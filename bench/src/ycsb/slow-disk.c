// An LD_PRELOAD library that makes every positioned read take 1 ms longer, like a network volume. Concurrent reads
// wait independently. Writes and fsync are not delayed.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static void wait_for_disk(void) {
  struct timespec left = {.tv_nsec = 1000000};
  while (nanosleep(&left, &left) != 0 && errno == EINTR) continue;
}

#define DELAY(name, Target, Count, Offset)                          \
  ssize_t name(int fd, Target target, Count count, Offset offset) { \
    static __thread __typeof__(name) *next;                         \
    if (next == NULL) next = dlsym(RTLD_NEXT, #name);               \
    wait_for_disk();                                                \
    return next(fd, target, count, offset);                         \
  }

DELAY(pread, void *, size_t, off_t)
DELAY(pread64, void *, size_t, off64_t)
DELAY(preadv, const struct iovec *, int, off_t)
DELAY(preadv64, const struct iovec *, int, off64_t)
