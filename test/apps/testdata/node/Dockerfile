FROM debian-node
COPY *.js /app/
USER app
EXPOSE 3000
CMD ["node", "/app/server.js"]
ARG VERSION
ENV VERSION=$VERSION
