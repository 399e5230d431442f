# Build from the root of the repository: docker build -f deploy/Dockerfile -t silo-mesh .
# No test builds this image.
FROM node:22-slim AS build
WORKDIR /source
COPY . .
RUN npm ci --ignore-scripts && npm run build && npm pack --ignore-scripts --pack-destination /

FROM node:22-slim
# Process 1 cannot kill itself, as a server must when its disk hangs, so an init runs in that place.
RUN apt-get update && apt-get install --yes --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
RUN --mount=from=build,target=/build npm install --global --ignore-scripts /build/silo-mesh-*.tgz \
  && install -d -o node -g node -m 0700 /data
USER node
# A new container looks like another machine, and its volume would be taken for a copy.
ENV SILO_MESH_DATA_DIR=/data SILO_MESH_HTTP=0.0.0.0:9464 SILO_MESH_ONLY_COPY=true
VOLUME /data
EXPOSE 7001 9464
HEALTHCHECK CMD ["node", "-e", "fetch('http://127.0.0.1:9464/livez').then(({ ok }) => process.exit(ok ? 0 : 1))"]
ENTRYPOINT ["tini", "-s", "--", "silo-mesh"]
CMD ["up"]
