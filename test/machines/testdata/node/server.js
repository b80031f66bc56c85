const fs = require("node:fs");
const http = require("node:http");
const { text } = require("node:stream/consumers");
const greeting = require("greeting");

const siteName = fs.readFileSync(".env", "utf8").match(/^SITE_NAME=(.+)$/m)[1];

/** @type {http.RequestListener} */
async function serveNotes(request, response) {
  if (request.method === "POST") {
    const form = new URLSearchParams(await text(request));
    fs.appendFileSync("notes.txt", `${form.get("name")}\n`);
  }

  const notes = fs.existsSync("notes.txt") ? fs.readFileSync("notes.txt", "utf8") : "";
  response.end(`${greeting} ${siteName}, first edition, run by user ${process.getuid()}\n${notes}`);
}

http.createServer(serveNotes).listen(8000);
