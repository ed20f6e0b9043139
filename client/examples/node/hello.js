// Writes and reads a key through the addon in addon.c.
const cofre = require("./cofre.node");

async function main() {
    const client = cofre.open("localhost:2379");
    await cofre.call(client, Buffer.from("greeting"), Buffer.from("hello"));
    console.log(String(await cofre.call(client, Buffer.from("greeting"))));
    cofre.close(client);
}

main();
