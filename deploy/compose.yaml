# Three members on one machine, for development. They use no TLS and no passwords, so their ports
# are published on 127.0.0.1 only.
#
#   docker compose -f deploy/compose.yaml up --wait
#   docker compose -f deploy/compose.yaml exec atomic-0 atomic add page-views
#
# docs/start/local.md has the commands to rejoin a member that has lost its volume.
name: atomicraft

x-container: &container # Set this variable to use an image that you have already built.
  image: ${ATOMICRAFT_IMAGE:-}
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  environment:
    # The servers that the `atomic` command calls.
    ATOMIC_CONF: atomic-0:8300,atomic-1:8300,atomic-2:8300
  init: true
  read_only: true
  cap_drop: [ALL]

x-member: &member
  <<: *container
  restart: unless-stopped
  healthcheck:
    test:
      - CMD
      - node
      - --eval
      - "fetch('http://127.0.0.1:8400/readyz').then(({ ok }) => process.exit(ok ? 0 : 1))"
    interval: 5s
    timeout: 5s
    start_period: 30s

# Each member has three ports: gRPC, the status page and the Redis protocol.
services:
  atomic-0:
    <<: *member
    command: server --peer=atomic-0:8300 --port=8300 --resp-port=6379 --tls-mode=off
    ports: ['127.0.0.1:8300:8300', '127.0.0.1:8400:8400', '127.0.0.1:6379:6379']
    volumes: ['data-0:/data']

  atomic-1:
    <<: *member
    command: server --peer=atomic-1:8300 --port=8300 --resp-port=6379 --tls-mode=off
    ports: ['127.0.0.1:8301:8300', '127.0.0.1:8401:8400', '127.0.0.1:6380:6379']
    volumes: ['data-1:/data']

  atomic-2:
    <<: *member
    command: server --peer=atomic-2:8300 --port=8300 --resp-port=6379 --tls-mode=off
    ports: ['127.0.0.1:8302:8300', '127.0.0.1:8402:8400', '127.0.0.1:6381:6379']
    volumes: ['data-2:/data']

  # Creates the group, but only if all three members respond and are empty. It then sleeps, because
  # `up --wait` fails if a container exits, even with code 0.
  bootstrap:
    <<: *container
    depends_on: [atomic-0, atomic-1, atomic-2]
    entrypoint: [sh, -ec]
    command:
      - |
        atomic admin bootstrap --cluster-id=compose --new-peers="$$ATOMIC_CONF"
        exec sleep 3650d

volumes:
  data-0:
  data-1:
  data-2:
