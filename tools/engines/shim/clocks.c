/* Clocks, sleeping and calendar time. The local time zone is UTC. */
#include <string.h>
#include <sys/resource.h>
#include <sys/time.h>

#include "kernel.h"

int clock_gettime(clockid_t clock, struct timespec *time) {
  return checked(kernel_clock_gettime(clock, time));
}
ALIAS(__clock_gettime, clock_gettime);

int clock_getres(clockid_t clock, struct timespec *resolution) {
  if (resolution) *resolution = (struct timespec){0, 1};
  return 0;
}

static struct timeval read_clock(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return (struct timeval){time.tv_sec, time.tv_nsec / 1000};
}

int gettimeofday(struct timeval *time, void *zone) {
  if (time) *time = read_clock(CLOCK_REALTIME);
  if (zone) memset(zone, 0, sizeof(struct timezone));
  return 0;
}

time_t time(time_t *result) {
  time_t seconds = read_clock(CLOCK_REALTIME).tv_sec;
  if (result) *result = seconds;
  return seconds;
}

clock_t clock(void) {
  struct timeval used = read_clock(CLOCK_PROCESS_CPUTIME_ID);
  return used.tv_sec * CLOCKS_PER_SEC + used.tv_usec;
}

int getrusage(int who, struct rusage *usage) {
  memset(usage, 0, sizeof *usage);
  if (who != RUSAGE_CHILDREN) usage->ru_utime = read_clock(CLOCK_PROCESS_CPUTIME_ID);
  return 0;
}

double posix_ns_until(clockid_t clock, const struct timespec *deadline) {
  struct timespec now;
  clock_gettime(clock, &now);
  double left = (deadline->tv_sec - now.tv_sec) * 1e9 + (deadline->tv_nsec - now.tv_nsec);
  return left > 0 ? left : 0;
}

int clock_nanosleep(clockid_t clock, int flags, const struct timespec *time, struct timespec *left) {
  if (time->tv_sec < 0 || time->tv_nsec < 0 || time->tv_nsec >= 1000000000) return EINVAL;
  double left_ns;
  int is_absolute = flags & TIMER_ABSTIME;
  int error = -kernel_nanosleep(is_absolute ? posix_ns_until(clock, time) : timespec_ns(time), &left_ns);
  if (error == EINTR && left && !is_absolute)
    *left = (struct timespec){(int64_t)left_ns / 1000000000, (int64_t)left_ns % 1000000000};
  return error;
}
ALIAS(__clock_nanosleep, clock_nanosleep);

/* The library expects the following functions from Emscripten's JavaScript. */

void _tzset_js(long *offset, int *has_daylight_time, char *standard_name, char *daylight_name) {
  *offset = *has_daylight_time = 0;
  strcpy(standard_name, "UTC");
  strcpy(daylight_name, "UTC");
}

void _gmtime_js(time_t time, struct tm *fields) {
  kernel_gmtime(time, fields);
  fields->tm_isdst = fields->tm_gmtoff = 0;
}
ALIAS(_localtime_js, _gmtime_js);

long long __tm_to_secs(const struct tm *fields);

time_t _timegm_js(struct tm *fields) {
  time_t time = __tm_to_secs(fields);
  _gmtime_js(time, fields);
  return time;
}
ALIAS(_mktime_js, _timegm_js);
