FROM debian-node
COPY app.js /app.cjs
CMD sleep $START_SECONDS; exec node /app.cjs
