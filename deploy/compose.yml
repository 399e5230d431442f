# Three servers on one Docker network. docs/operations/deploying.md has the commands that found the mesh.
# No test runs this file.
name: silo-mesh

x-server: &server
  build:
    context: ..
    dockerfile: deploy/Dockerfile
  # A server exits with 0 after `leave`. With `always` or `unless-stopped` it would join again at once.
  restart: on-failure
  stop_grace_period: 120s

services:
  one:
    <<: *server
    volumes: [one:/data]
    ports: ["127.0.0.1:9464:9464"]

  two:
    <<: *server
    command: join --server two --listen 0.0.0.0:7001 --advertise ws://two:7001
    environment: [SILO_MESH_TOKEN]
    volumes: [two:/data]

  three:
    <<: *server
    command: join --server three --listen 0.0.0.0:7001 --advertise ws://three:7001
    environment: [SILO_MESH_TOKEN]
    volumes: [three:/data]

volumes:
  one:
  two:
  three:
