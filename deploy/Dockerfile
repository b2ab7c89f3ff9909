# Build the Lightsout image from the checkout: docker build --file deploy/Dockerfile --tag lightsout .
# docs/getting-started/install.md says how to run it. BASE is any image with Node 22.19 or newer, npm and tar.
ARG BASE=docker.io/library/node:24-slim

FROM ${BASE} AS build
WORKDIR /src
COPY . .
# Unpack the `npm pack` archive, and install the dependency versions pinned in package-lock.json.
# The files keep the modes of the checkout, which may be private, so let every user read them.
RUN npm pack \
  && mkdir -p /image/opt/lightsout /image/usr/local/bin /state \
  && tar -xzf lightsout-*.tgz --strip-components=1 -C /image/opt/lightsout \
  && npm prune --omit=dev \
  && cp -r node_modules /image/opt/lightsout/ \
  && chmod -R a+rX /image \
  && ln -s /opt/lightsout/config/bin.js /image/usr/local/bin/lightsout

FROM ${BASE}
COPY --from=build /image /
COPY --from=build --chown=1000:1000 /state /var/lib/lightsout
# Everything that Lightsout writes goes there; the rest of the image can be read-only.
ENV STATE_DIRECTORY=/var/lib/lightsout
VOLUME /var/lib/lightsout
WORKDIR /etc/lightsout
USER 1000:1000
HEALTHCHECK --start-period=60s CMD ["node", "/opt/lightsout/deploy/ready.js"]
ENTRYPOINT ["node", "/opt/lightsout/config/bin.js"]
CMD ["serve"]
