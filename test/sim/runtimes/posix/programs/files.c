#include "show.h"

static int compare(const void *a, const void *b) {
  return strcmp(a, b);
}

static void descriptors(void) {
  char text[32] = "";
  int fd = open("a", O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
  SHOW(open("a", O_RDWR | O_CREAT | O_EXCL, 0666));
  SHOW(writev(fd, (struct iovec[]){{"hello ", 6}, {"world", 5}}, 2));
  SHOW(pwrite(fd, "W", 1, 6));
  int copy = dup(fd);
  SHOW(lseek(copy, -5, SEEK_CUR));
  SHOW(readv(fd, (struct iovec[]){{text, 2}, {text + 2, 20}}, 2));
  SHOW_TEXT(text);
  SHOW(lseek(fd, -1, SEEK_SET));
  SHOW(fcntl(fd, F_GETFD));
  SHOW(fcntl(copy, F_GETFD));
  SHOW(fcntl(fd, F_DUPFD, 40));
  SHOW(dup2(fd, 40));
  SHOW(fcntl(fd, F_GETFL) & O_ACCMODE);
  SHOW(fsync(fd));
  SHOW(ftruncate(fd, 4));
  SHOW(fdatasync(fd));
  SHOW(lseek(fd, 0, SEEK_END));
  SHOW(isatty(fd));
  SHOW(close(fd));
  SHOW(close(fd));
  SHOW(pread(copy, text, 10, 1));
  fd = open("a", O_WRONLY | O_APPEND | O_DSYNC);
  SHOW(write(fd, "xy", 2));
  SHOW(lseek(fd, 0, SEEK_CUR));
  SHOW(read(fd, text, 1));
  SHOW(read(open("/dev/urandom", O_RDONLY), text, 16));
}

static void names(void) {
  struct stat status, other;
  char text[32] = "";
  SHOW(stat("a", &status));
  printf("%o %d %d\n", status.st_mode, (int)status.st_size, (int)status.st_nlink);
  SHOW(status.st_uid == getuid() && labs((long)(status.st_mtime - time(NULL))) < 60);
  SHOW(mkdir("d", 0777));
  SHOW(link("a", "d/b"));
  SHOW(symlink("b", "d/c"));
  SHOW(chdir("d"));
  SHOW(getcwd(text, 2) ? 0 : -1);
  SHOW(stat("c", &other) == 0 && other.st_ino == status.st_ino);
  SHOW(lstat("c", &other) == 0 && S_ISLNK(other.st_mode));
  SHOW(readlink("c", text, sizeof text));
  SHOW(chmod("b", 0400));
  SHOW(access("b", X_OK));
  SHOW(chdir("b"));
  SHOW(chdir(".."));
  SHOW(rmdir("d"));
  int directory = open("d", O_RDONLY);
  SHOW(renameat(directory, "b", directory, "e"));
  SHOW(fsync(directory));
  SHOW(unlink("d"));
  for (int i = 0; i < 30; i++) sprintf(text, "d/file%d", i), close(creat(text, 0600));
  char entries[40][16];
  int count = 0;
  DIR *listing = opendir("d");
  readdir(listing);
  rewinddir(listing);
  for (struct dirent *entry; (entry = readdir(listing));) strcpy(entries[count++], entry->d_name);
  qsort(entries, count, sizeof *entries, compare);
  for (int i = 0; i < count; i++) puts(entries[i]);
}

static void pipes(void) {
  static char block[200000];
  int ends[2], count;
  pipe2(ends, O_NONBLOCK);
  SHOW(read(ends[0], block, 1));
  SHOW(write(ends[1], block, sizeof block));
  SHOW(write(ends[1], block, 1));
  SHOW(events_of(ends[1], POLLOUT, 0));
  SHOW(ioctl(ends[0], FIONREAD, &count) == 0 ? count : -1);
  SHOW(lseek(ends[0], 0, SEEK_CUR));
  close(ends[1]);
  SHOW(events_of(ends[0], POLLIN, 0));
  SHOW(read(ends[0], block, sizeof block));
  SHOW(events_of(ends[0], POLLIN, 0));
  SHOW(read(ends[0], block, 1));
  SHOW(events_of(99, POLLIN, 0));

  pipe(ends);
  pid_t writer = CHILD(exit(write(ends[1], block, sizeof block) != sizeof block));
  close(ends[1]);
  long total = 0;
  while ((count = read(ends[0], block, 1000)) > 0) total += count;
  SHOW(total);
  SHOW(exit_code(writer));
}

int main(void) {
  umask(027);
  descriptors();
  names();
  pipes();
  struct tm fields;
  char text[64];
  time_t seconds = 1709210096;
  strftime(text, sizeof text, "%a %F %T %j", gmtime_r(&seconds, &fields));
  SHOW_TEXT(text);
  fields.tm_mday += 40;
  SHOW(timegm(&fields));
}
