import { testSeeds } from './seeds.ts'

testSeeds(Array.from({ length: 30 }, (_, i) => 11 + i))
