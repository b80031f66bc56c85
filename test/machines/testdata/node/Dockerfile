FROM node:26
WORKDIR /app
# In place of "npm ci", since the machines reach no registry.
COPY packages node_modules
COPY server.js .
USER app
CMD ["node", "server.js"]
