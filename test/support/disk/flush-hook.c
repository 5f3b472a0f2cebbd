/*
 * For LD_PRELOAD, because SQLite's own flushes cannot be seen from JavaScript. Before each flush it sleeps for FLUSH_DELAY_MS, or sends the
 * descriptor's path to the socket FLUSH_SOCKET and waits until the other side has closed.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

static void report(int descriptor, const char *path) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  strncpy(address.sun_path, path, sizeof address.sun_path - 1);
  int peer = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (connect(peer, (struct sockaddr *)&address, sizeof address) != 0) abort();
  dprintf(peer, "/proc/%d/fd/%d", getpid(), descriptor);
  char byte;
  while (read(peer, &byte, 1) < 0 && errno == EINTR) continue;
  close(peer);
}

static int flush(const char *name, int descriptor) {
  const char *delay = getenv("FLUSH_DELAY_MS");
  const char *path = getenv("FLUSH_SOCKET");
  if (delay) usleep(1000 * atoi(delay));
  if (path) report(descriptor, path);
  int (*real)(int) = dlsym(RTLD_NEXT, name);
  return real(descriptor);
}

int fsync(int descriptor) { return flush("fsync", descriptor); }
int fdatasync(int descriptor) { return flush("fdatasync", descriptor); }
