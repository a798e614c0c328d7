# A fleet worker (docs/how-to/fleet.md). Build it from the repository root: docker build -f fleet/deploy/Dockerfile -t detcd-fleet .
FROM node:24-slim AS build
WORKDIR /source
COPY . .
RUN npm pack --workspaces --include-workspace-root

FROM node:24-slim
WORKDIR /fleet
COPY --from=build /source/detcd-*.tgz ./
RUN npm install --ignore-scripts ./detcd-*.tgz
USER 1000
ENTRYPOINT ["node", "node_modules/detcd/cli/detcd.mjs", "fleet"]
CMD ["work"]
