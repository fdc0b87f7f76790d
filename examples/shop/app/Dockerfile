FROM node:26-alpine3.22
RUN apk add --no-cache curl postgresql17-client
COPY . /app
USER nobody
CMD ["node", "/app/server.mjs"]
