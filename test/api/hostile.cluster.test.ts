// Requests that nobody should send. The answer is a documented error or an ended connection, the process lives on, and
// neither the metadata nor the Raft log changes. Each way in has a file of its own; all use one cluster
// (`hostile/shared-cluster.ts`).
import './hostile/bodies.ts'
import './hostile/paths.ts'
import './hostile/http.ts'
import './hostile/streams.ts'
import './hostile/pushes.ts'
