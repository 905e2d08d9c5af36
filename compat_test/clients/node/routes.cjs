// An Express application for the test of request spellings. Each argument is a route, such as
// "GET /items/:id items", whose handler names itself in the header X-Handler. A route without a path
// takes all that the others leave.
const express = require("express");

const app = express();
for (const route of process.argv.slice(2)) {
  const [method, path, name] = route.split(" ");
  app[method.toLowerCase()](path || "/{*rest}", (request, response) => response.set("X-Handler", name).end());
}
app.use((error, request, response, next) => response.status(400).end());
app.listen(Number(process.env.PORT), "127.0.0.1", (error) => {
  if (error) throw error;
  console.log("listening");
});
