#include "show.h"

static struct sockaddr_in address;
static char block[1 << 16];

static int connect_to(int flags) {
  int fd = socket(AF_INET, SOCK_STREAM | flags, 0);
  SHOW(connect(fd, (struct sockaddr *)&address, sizeof address));
  return fd;
}

static int option(int fd, int level, int name) {
  int value;
  return getsockopt(fd, level, name, &value, &(socklen_t){sizeof value}) < 0 ? -1 : value;
}

static void tcp(void) {
  struct addrinfo *found;
  struct sockaddr_in peer;
  char text[32] = "";
  SHOW(getaddrinfo("localhost", "0", &(struct addrinfo){.ai_family = AF_INET}, &found));
  int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
  SHOW(bind(listener, found->ai_addr, found->ai_addrlen));
  SHOW(listen(listener, 10));
  getsockname(listener, (struct sockaddr *)&address, &(socklen_t){sizeof address});
  SHOW(bind(socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *)&address, sizeof address));
  SHOW(accept(listener, NULL, NULL));
  SHOW(recv(listener, text, 1, 0));
  SHOW(recv(open("/dev/null", O_RDONLY), text, 1, 0));

  int client = connect_to(0);
  SHOW(events_of(listener, POLLIN, 5000));
  int server = accept(listener, (struct sockaddr *)&peer, &(socklen_t){sizeof peer});
  SHOW_TEXT(inet_ntoa(peer.sin_addr));
  SHOW(setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int)));
  SHOW(option(server, IPPROTO_TCP, TCP_NODELAY));
  SHOW(option(server, IPPROTO_TCP, TCP_KEEPCNT));
  SHOW(recv(server, text, 1, MSG_DONTWAIT));
  setsockopt(server, SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){0, 10000}, sizeof(struct timeval));
  SHOW(read(server, text, 1));
  SHOW(send(client, "hello", 5, 0));
  fd_set reads;
  FD_ZERO(&reads);
  FD_SET(client, &reads);
  FD_SET(server, &reads);
  SHOW(select(server + 1, &reads, NULL, NULL, NULL) == 1 && !FD_ISSET(client, &reads));
  SHOW(recv(server, text, 2, MSG_PEEK));
  SHOW(recv(server, text, sizeof text, 0));
  SHOW_TEXT(text);

  /* Backpressure. */
  long sent = 0, received = 0;
  for (int count; (count = send(server, block, sizeof block, MSG_DONTWAIT)) > 0;) sent += count;
  SHOW_TEXT(errno_name(errno));
  SHOW(shutdown(server, SHUT_WR));
  for (int count; (count = read(client, block, sizeof block)) > 0;) received += count;
  SHOW(sent == received);
  SHOW(events_of(client, POLLIN | POLLOUT, 0));
  SHOW(send(server, "x", 1, MSG_NOSIGNAL));

  /* Closing with unread bytes resets the connection. */
  client = connect_to(SOCK_NONBLOCK);
  SHOW(events_of(client, POLLOUT, 5000));
  SHOW(option(client, SOL_SOCKET, SO_ERROR));
  events_of(listener, POLLIN, 5000);
  server = accept(listener, NULL, NULL);
  write(client, "x", 1);
  events_of(server, POLLIN, 5000);
  close(server);
  SHOW(events_of(client, POLLIN, 5000));
  SHOW(read(client, text, 1));

  close(listener);
  connect_to(0);
  client = connect_to(SOCK_NONBLOCK);
  SHOW(events_of(client, POLLOUT, 5000));
  SHOW_TEXT(errno_name(option(client, SOL_SOCKET, SO_ERROR)));
}

static void unix_sockets(void) {
  struct sockaddr_un path = {AF_UNIX, "socket"};
  char text[8] = "";
  int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0), pair[2];
  SHOW(connect(client, (struct sockaddr *)&path, sizeof path));
  SHOW(bind(listener, (struct sockaddr *)&path, sizeof path));
  SHOW(bind(client, (struct sockaddr *)&path, sizeof path));
  listen(listener, 1);
  pid_t child = CHILD(write(accept(listener, NULL, NULL), "unix", 4));
  SHOW(connect(client, (struct sockaddr *)&path, sizeof path));
  SHOW(read(client, text, sizeof text));
  SHOW(read(client, text, sizeof text));
  SHOW(exit_code(child));
  SHOW(unlink("socket"));
  SHOW(socketpair(AF_UNIX, SOCK_STREAM, 0, pair));
  SHOW(write(pair[0], "ab", 2));
  close(pair[0]);
  SHOW(recv(pair[1], text, sizeof text, 0));
  SHOW(recv(pair[1], text, sizeof text, 0));
}

int main(void) {
  struct addrinfo *found;
  tcp();
  unix_sockets();
  SHOW(getaddrinfo("::1", NULL, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &found));
  SHOW(found->ai_family == AF_INET6);
  SHOW(getaddrinfo("name", NULL, &(struct addrinfo){.ai_flags = AI_NUMERICHOST}, &found) == EAI_NONAME);
}
