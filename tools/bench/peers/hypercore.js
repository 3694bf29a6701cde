// hypercore: a log of blocks of BYTES under one key, its Merkle roots signed.
// node hypercore.js append FOLDER COUNT BYTES   blocks one after the other, a signed root for each
// node hypercore.js fill FOLDER COUNT BYTES     the same by the thousand, a signed root for each thousand
// node hypercore.js verify FOLDER COUNT         hash every block and node again, and check the root's signature
// node hypercore.js serve FOLDER COUNT          offer the log, print {"port", "key"}, until killed
// node hypercore.js pull FOLDER COUNT PORT KEY  replicate it into an empty log
// Each but serve prints {"rate": blocks/s}, counted from when everything is loaded.
const net = require('net')
const Hypercore = require('hypercore')

const [work, folder, countText, ...more] = process.argv.slice(2)
const count = Number(countText)
const BATCH = 1000

function block (number, bytes) {
  const made = Buffer.alloc(Number(bytes), 7)
  made.writeUInt32BE(number)
  return made
}

const works = {
  async append (core, bytes) {
    for (let number = 0; number < count; number++) await core.append(block(number, bytes))
  },
  async fill (core, bytes) {
    for (let start = 0; start < count; start += BATCH) {
      const numbers = Array.from({ length: Math.min(BATCH, count - start) }, (_, at) => start + at)
      await core.append(numbers.map(number => block(number, bytes)))
    }
  },
  async verify (core) {
    const found = await core.core.audit({ dryRun: true })
    if (found.corrupt || found.droppedBlocks || found.blocks !== count) throw new Error(JSON.stringify(found))
  },
  async pull (core, port) {
    const socket = net.connect(Number(port), '127.0.0.1')
    const stream = core.replicate(true)
    socket.pipe(stream).pipe(socket)
    for (const one of [socket, stream]) one.on('error', () => {})
    await core.update({ wait: true })
    while (core.length < count) await new Promise(resolve => core.once('append', resolve))
    await core.download({ start: 0, end: count }).done()
    if (core.contiguousLength !== count) throw new Error('not all blocks came over')
  }
}

async function serve (core) {
  const server = net.createServer(socket => {
    const stream = core.replicate(false)
    socket.pipe(stream).pipe(socket)
    for (const one of [socket, stream]) one.on('error', () => {})
  })
  server.listen(0, '127.0.0.1', () => {
    console.log(JSON.stringify({ port: server.address().port, key: core.key.toString('hex') }))
  })
}

async function main () {
  const key = work === 'pull' ? Buffer.from(more[1], 'hex') : undefined
  const core = new Hypercore(folder, key)
  await core.ready()
  if (work === 'serve') return serve(core)
  const start = process.hrtime.bigint()
  await works[work](core, ...more)
  console.log(JSON.stringify({ rate: count * 1e9 / Number(process.hrtime.bigint() - start) }))
  await core.close()
  process.exit(0)
}

main().catch(error => {
  console.error(error)
  process.exit(1)
})
