FROM node:26-slim AS builder
WORKDIR /app
ENV NEXT_TELEMETRY_DISABLED=1

# This takes the place of "npm ci", which would need a network.
RUN tar -x -z -f /opt/packages.tar.gz
COPY . .
# The test puts the page's build step here.

FROM node:26-slim
WORKDIR /app
COPY --from=builder --chown=node:node /app/.next/standalone ./
COPY --from=builder --chown=node:node /app/.next/static ./.next/static
COPY --from=builder --chown=node:node /app/public ./public
USER node
EXPOSE 3000
CMD ["node", "server.js"]
