export default {
  // Next.js bundles BullMQ by default. dmq-bullmq/register cannot reach that copy, whose jobs would go to Redis.
  serverExternalPackages: ['bullmq'],
  // Without it, Next.js takes the clone of DMQ around this folder for the project.
  turbopack: { root: import.meta.dirname },
}
