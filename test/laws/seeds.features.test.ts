import { testSeeds } from './seeds.ts'

testSeeds(Array.from({ length: 18 }, (_, i) => 23 + i))
