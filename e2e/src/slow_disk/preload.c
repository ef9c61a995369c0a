// For LD_PRELOAD in a server: counts, delays and holds the reads of table and blob files.
#undef _FORTIFY_SOURCE
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdarg.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// The file $METAFS_TEST_SLOW_DISK. `Field` in mod.rs has the same order.
static struct {
    _Atomic uint64_t delay_us, is_held, reads, delayed, waited_us, held;
} *control;

// By file descriptor.
static _Atomic char is_slow[1 << 20];

__attribute__((constructor)) static void start(void) {
    int fd = syscall(SYS_openat, AT_FDCWD, getenv("METAFS_TEST_SLOW_DISK"), O_RDWR);
    control = mmap(0, sizeof *control, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (control == MAP_FAILED) {
        perror("cannot map $METAFS_TEST_SLOW_DISK");
        _exit(1);
    }
    close(fd);
}

static uint64_t now_us(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static void wait_for_disk(void) {
    control->reads++;
    if (control->is_held) {
        control->held++;
        while (control->is_held) usleep(2000);
    }
    uint64_t delay_us = control->delay_us;
    if (delay_us) {
        uint64_t since = now_us();
        usleep(delay_us);
        control->waited_us += now_us() - since;
        control->delayed++;
    }
}

int open(const char *path, int flags, ...) {
    va_list rest;
    va_start(rest, flags);
    int has_mode = (flags & O_CREAT) || (flags & O_TMPFILE) == O_TMPFILE;
    int fd = syscall(SYS_openat, AT_FDCWD, path, flags, has_mode ? va_arg(rest, int) : 0);
    va_end(rest);
    if ((size_t)fd < sizeof is_slow) {
        const char *suffix = strrchr(path, '.');
        is_slow[fd] = suffix && (!strcmp(suffix, ".sst") || !strcmp(suffix, ".blob"));
    }
    return fd;
}

int close(int fd) {
    if ((size_t)fd < sizeof is_slow) is_slow[fd] = 0;
    return syscall(SYS_close, fd);
}

ssize_t pread(int fd, void *to, size_t length, off_t at) {
    if ((size_t)fd < sizeof is_slow && is_slow[fd]) wait_for_disk();
    return syscall(SYS_pread64, fd, to, length, at);
}

int open64(const char *, int, ...) __attribute__((alias("open")));
ssize_t pread64(int, void *, size_t, off64_t) __attribute__((alias("pread")));
