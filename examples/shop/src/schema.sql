create table if not exists orders (
  id text primary key,
  customer text not null,
  email text not null,
  cents integer not null,
  status text not null,
  -- Grows by one with each event of the order.
  version integer not null,
  label text
);
create index if not exists orders_of_customer on orders (customer);

-- The events that are not known to be in the topic yet.
create table if not exists outbox (
  id bigint generated always as identity primary key,
  order_id text not null,
  version integer not null,
  event json not null,
  headers json not null,
  unique (order_id, version)
);

-- Only the consumer group writes this, and only from events. It could be another team's database.
create table if not exists sales (
  order_id text primary key,
  cents integer not null,
  status text not null,
  version integer not null
);
