# syntax=docker/dockerfile:1
# A single image with the server, the operator and the client. The cluster tests use an image with
# the same contents, built without a Docker daemon (scripts/local-kubernetes/images.ts).
#
#   docker build -f deploy/Dockerfile -t atomicraft:0.1.0 \
#     --build-arg NODE_IMAGE=node:24-bookworm-slim@sha256:<digest> .
ARG NODE_IMAGE=node:24-bookworm-slim

FROM ${NODE_IMAGE} AS build
WORKDIR /app
COPY package.json package-lock.json .npmrc ./
COPY scripts/pinned-node/package.json ./scripts/pinned-node/
RUN npm ci --ignore-scripts
COPY . .
RUN npm run build && npm prune --omit=dev --omit=optional --ignore-scripts

FROM ${NODE_IMAGE}
ARG VERSION=0.1.0
ARG REVISION=unknown
LABEL org.opencontainers.image.title="atomicraft" \
  org.opencontainers.image.description="Replicated atomic counters: server, operator and client" \
  org.opencontainers.image.licenses="Apache-2.0" \
  org.opencontainers.image.version="${VERSION}" \
  org.opencontainers.image.revision="${REVISION}"
ENV NODE_ENV=production
WORKDIR /app
RUN ln -sf /usr/local/bin/node /usr/bin/node \
  && printf '#!/bin/sh\nexec /usr/bin/node /app/deploy/entrypoint.mjs client "$@"\n' >/usr/bin/atomic \
  && chmod 755 /usr/bin/atomic \
  && rm -rf /usr/local/lib/node_modules /usr/local/bin/npm /usr/local/bin/npx /opt/yarn*
COPY --from=build /app/package.json ./
COPY --from=build /app/node_modules ./node_modules
COPY --from=build /app/dist ./dist
COPY --from=build /app/deploy/entrypoint.mjs ./deploy/entrypoint.mjs
USER 65532:65532
ENTRYPOINT ["/usr/bin/node", "/app/deploy/entrypoint.mjs"]
