// PouchDB's side of `maps.py`: two LevelDB databases in one process, replicated over HTTP.
// Usage: node pouchdb.js FOLDER KEYS VALUE_BYTES FIELDS
const { randomBytes } = require('node:crypto');
const { once } = require('node:events');
const PouchDB = require('pouchdb-node');
const expressPouchDB = require('express-pouchdb');

const [folder, ...numbers] = process.argv.slice(2);
const [count, valueBytes, fields] = numbers.map(Number);
const Local = PouchDB.defaults({ prefix: `${folder}/` });
const BATCH_SIZE = 1000;

function makeDocument(number) {
  const document = { _id: `key${String(number).padStart(6, '0')}` };
  for (let field = 0; field < fields; field++) {
    document[`field${field}`] = randomBytes(valueBytes / fields / 2).toString('hex');
  }
  return document;
}

async function keysASecond(name, port, together) {
  const writer = new Local(`${name}-writer`);
  const documents = Array.from({ length: count }, (_, number) => makeDocument(number));
  if (together) {
    await writer.bulkDocs(documents);
  } else {
    for (const document of documents) await writer.put(document);
  }
  const receiver = new PouchDB(`http://127.0.0.1:${port}/${name}-receiver`);
  await receiver.info();
  const began = performance.now();
  const result = await writer.replicate.to(receiver, { batch_size: BATCH_SIZE });
  const seconds = (performance.now() - began) / 1000;
  if (result.docs_written !== count) throw new Error('not all documents arrived');
  return count / seconds;
}

async function main() {
  const server = expressPouchDB(Local, { mode: 'minimumForPouchDB' }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address();
  const together = await keysASecond('together', port, true);
  const singly = await keysASecond('singly', port, false);
  console.log(JSON.stringify({ together, singly }));
  process.exit(0);
}

main();
