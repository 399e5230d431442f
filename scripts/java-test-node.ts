/** The node of the Java client's tests. It prints its URL, and runs until its standard input ends. */
import { text } from 'node:stream/consumers'
import { startLossyNode } from './play/lossy-node.js'

const { stop, url } = await startLossyNode(process.argv[2]!)
console.log(url)
await text(process.stdin)
await stop()
