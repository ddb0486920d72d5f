export default {
  // Next.js bundles BullMQ by default. dmq-bullmq/register cannot reach that copy, whose jobs would go to Redis.
  serverExternalPackages: ['bullmq'],
  // For `output: 'standalone'`: only a flag of Node loads these, so Next.js would leave them out.
  outputFileTracingIncludes: { '/*': ['node_modules/dmq-{bullmq,queue}/**'] },
  // Without it, Next.js takes the clone of DMQ around this folder for the project.
  turbopack: { root: import.meta.dirname },
}
