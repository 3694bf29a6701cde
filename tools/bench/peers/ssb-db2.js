// ssb-db2 as an application uses it: one feed, each message signed and linked, of BYTES of text.
// node ssb-db2.js append FOLDER COUNT BYTES   create messages one after the other; fill is the same
// node ssb-db2.js lists FOLDER COUNT BYTES LENGTH   sign and add LENGTH at a time, each batch on the disk before the next
// node ssb-db2.js verify FOLDER COUNT         read the log from disk, validate every message from the first
// node ssb-db2.js serve FOLDER COUNT          offer the feed, print {"address", "feed"}, until killed
// node ssb-db2.js pull FOLDER COUNT ADDRESS FEED   replicate it (ssb-ebt) into an empty database
// Each but serve prints {"rate": messages/s}, counted from when everything is loaded.
const fs = require('fs')
const path = require('path')
const { promisify } = require('util')
const caps = require('ssb-caps')
const ssbKeys = require('ssb-keys')
const validate = require('ssb-validate')
const bipf = require('bipf')
const SecretStack = require('secret-stack')

const [work, folder, countText, ...more] = process.argv.slice(2)
const count = Number(countText)
const HOUR_MS = 3600000

function open () {
  fs.mkdirSync(folder, { recursive: true })
  const keys = ssbKeys.loadOrCreateSync(path.join(folder, 'secret'))
  const port = 20000 + process.pid % 20000
  const incoming = { net: [{ scope: 'device', transform: 'shs', host: '127.0.0.1', port }] }
  return SecretStack({ global: {}, caps, appKey: caps.shs })
    .use(require('ssb-db2'))
    .use(require('ssb-db2/compat/ebt'))
    .use(require('ssb-ebt'))({
      path: folder,
      keys,
      db2: work === 'lists' ? { writeTimeout: 1 } : {}, // else each batch would wait a quarter of a second
      timeout: HOUR_MS,
      timers: { inactivity: -1, handshake: HOUR_MS },
      connections: { incoming, outgoing: { net: [{ transform: 'shs' }] } }
    })
}

const works = {
  async append (ssb, bytes) {
    const create = promisify(ssb.db.create)
    for (let number = 0; number < count; number++) {
      await create({ keys: ssb.config.keys, content: { type: 'mark', text: String(number).padEnd(Number(bytes), 'x') } })
    }
    await promisify(ssb.db.getLog().onDrain)()
  },
  async lists (ssb, bytes, length) {
    let state = validate.initial()
    for (let start = 0; start < count; start += Number(length)) {
      for (let number = start; number < start + Number(length); number++) {
        const content = { type: 'mark', text: String(number).padEnd(Number(bytes), 'x') }
        state = validate.appendNew(state, null, ssb.config.keys, content, Date.now())
      }
      await promisify(ssb.db.addBatch)(state.queue.splice(0).map(message => message.value))
      await promisify(ssb.db.getLog().onDrain)() // the log calls fsync before it has drained
    }
  },
  async verify (ssb) {
    let state = validate.initial()
    let seen = 0
    const write = record => {
      const message = bipf.decode(record.value, 0)
      state = validate.append(state, null, message.value || message)
      if (state.error) throw state.error
      state.queue = []
      seen++
    }
    await new Promise((resolve, reject) => {
      const end = error => error && error !== true ? reject(error) : resolve()
      ssb.db.getLog().stream({ gt: -1 }).pipe({ paused: false, write, end })
    })
    if (seen !== count) throw new Error(`${seen} messages instead of ${count}`)
  },
  async pull (ssb, address, feed) {
    let seen = 0
    const all = new Promise(resolve => ssb.db.onMsgAdded(() => { if (++seen === count) resolve() }))
    ssb.ebt.request(ssb.id, true)
    ssb.ebt.request(feed, true)
    await promisify(ssb.connect)(address)
    await all
    await promisify(ssb.db.getLog().onDrain)()
  }
}

works.fill = works.append

async function main () {
  const ssb = open()
  if (work === 'serve') {
    ssb.ebt.request(ssb.id, true)
    console.log(JSON.stringify({ address: ssb.getAddress('device'), feed: ssb.id }))
    return
  }
  const start = process.hrtime.bigint()
  await works[work](ssb, ...more)
  console.log(JSON.stringify({ rate: count * 1e9 / Number(process.hrtime.bigint() - start) }))
  ssb.close(true, () => process.exit(0))
}

main().catch(error => {
  console.error(error)
  process.exit(1)
})
