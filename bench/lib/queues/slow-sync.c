/* Is preloaded into servers. Each of their syncs takes a millisecond longer, about as on a network volume. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <time.h>
#include <unistd.h>

static void round_trip(void) {
  const struct timespec millisecond = {0, 1000000};
  nanosleep(&millisecond, nullptr);
}

/* Redis syncs with this. */
int fdatasync(int descriptor) {
  static int (*real)(int);
  if (!real) real = dlsym(RTLD_NEXT, "fdatasync");
  round_trip();
  return real(descriptor);
}

/* DMQ's journal is opened with O_DSYNC, so there a write is the sync. */
ssize_t pwrite64(int descriptor, const void *data, size_t length, off64_t position) {
  static ssize_t (*real)(int, const void *, size_t, off64_t);
  if (!real) real = dlsym(RTLD_NEXT, "pwrite64");
  if ((fcntl(descriptor, F_GETFL) & O_DSYNC) == O_DSYNC) round_trip();
  return real(descriptor, data, length, position);
}
