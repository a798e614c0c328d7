# A fleet worker (docs/how-to/fleet.md). Build it from the repository root: docker build -f fleet/deploy/Dockerfile -t detcd-fleet .
FROM node:26-slim AS build
WORKDIR /source
COPY . .
RUN npm pack --workspaces --include-workspace-root

FROM node:26-slim
# For Go programs. Go needs the certificates to download modules, and a home for its caches.
COPY --from=golang:1.27 /usr/local/go /usr/local/go
COPY --from=golang:1.27 /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
ENV PATH=/usr/local/go/bin:$PATH HOME=/home/node
WORKDIR /fleet
COPY --from=build /source/detcd-*.tgz ./
RUN npm install --ignore-scripts ./detcd-*.tgz
USER 1000
ENTRYPOINT ["node", "node_modules/detcd/cli/detcd.mjs", "fleet"]
CMD ["work"]
