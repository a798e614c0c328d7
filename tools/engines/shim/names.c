/* Host names. A name has only IPv4 addresses, and a service must be a port number. */
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "kernel.h"

enum { addresses_max = 16 };

struct entry {
  struct addrinfo info;
  union {
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
  } address;
};

/* Puts an address at the front of the list. Returns 0 or an error of getaddrinfo. */
static int prepend(struct addrinfo **list, int family, const void *address, int port, int type) {
  struct entry *entry = calloc(1, sizeof *entry);
  if (!entry) return EAI_MEMORY;
  if (family == AF_INET)
    entry->address.v4 = (struct sockaddr_in){AF_INET, htons(port), *(struct in_addr *)address};
  else entry->address.v6 = (struct sockaddr_in6){AF_INET6, htons(port), 0, *(struct in6_addr *)address};
  entry->info = (struct addrinfo){
      .ai_family = family,
      .ai_socktype = type,
      .ai_protocol = type == SOCK_DGRAM ? IPPROTO_UDP : IPPROTO_TCP,
      .ai_addrlen = family == AF_INET ? sizeof entry->address.v4 : sizeof entry->address.v6,
      .ai_addr = (struct sockaddr *)&entry->address,
      .ai_next = *list,
  };
  *list = &entry->info;
  return 0;
}

int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **list) {
  int family = hints ? hints->ai_family : AF_UNSPEC, flags = hints ? hints->ai_flags : 0;
  int type = hints && hints->ai_socktype ? hints->ai_socktype : SOCK_STREAM;
  char *rest = "";
  unsigned long port = service ? strtoul(service, &rest, 10) : 0;
  if (!host && !service) return EAI_NONAME;
  if (*rest || port > 65535) return EAI_SERVICE;
  if (family != AF_UNSPEC && family != AF_INET && family != AF_INET6) return EAI_FAMILY;
  if (!host && family == AF_INET6) host = flags & AI_PASSIVE ? "::" : "::1";
  else if (!host) host = flags & AI_PASSIVE ? "0.0.0.0" : "127.0.0.1";
  *list = NULL;

  struct in_addr v4;
  struct in6_addr v6;
  if (inet_aton(host, &v4)) return family == AF_INET6 ? EAI_NONAME : prepend(list, AF_INET, &v4, port, type);
  if (inet_pton(AF_INET6, host, &v6) == 1)
    return family == AF_INET ? EAI_NONAME : prepend(list, AF_INET6, &v6, port, type);
  if (family == AF_INET6 || flags & AI_NUMERICHOST) return EAI_NONAME;

  uint32_t addresses[addresses_max];
  int count = kernel_resolve(host, addresses, addresses_max), error = 0;
  if (count < 0) return count == -EAGAIN ? EAI_AGAIN : EAI_NONAME;
  while (count-- > 0 && !error) error = prepend(list, AF_INET, &addresses[count], port, type);
  return error;
}

void freeaddrinfo(struct addrinfo *list) {
  for (struct addrinfo *next; list; list = next) {
    next = list->ai_next;
    free(list);
  }
}

/* There are no reverse records, so the result is always numeric. */
int getnameinfo(const struct sockaddr *address, socklen_t size, char *host, socklen_t host_size, char *service,
                socklen_t service_size, int flags) {
  const struct sockaddr_in *v4 = (const void *)address;
  const struct sockaddr_in6 *v6 = (const void *)address;
  int family = address->sa_family;
  if (family != AF_INET && family != AF_INET6) return EAI_FAMILY;
  if (flags & NI_NAMEREQD) return EAI_NONAME;
  const void *bytes = family == AF_INET ? (const void *)&v4->sin_addr : (const void *)&v6->sin6_addr;
  if (host && !inet_ntop(family, bytes, host, host_size)) return EAI_OVERFLOW;
  if (service) snprintf(service, service_size, "%d", ntohs(v4->sin_port));
  return 0;
}
