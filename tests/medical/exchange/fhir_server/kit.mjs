// What a program does with fhir-kit-client: node kit.mjs PACKAGE ADDRESS TOKEN
async function main(path, baseUrl, token) {
  const { Client } = await import(path);
  const client = new Client({ baseUrl, bearerToken: token });
  const capability = await client.capabilityStatement();
  const patient = await client.create({
    resourceType: "Patient",
    body: { resourceType: "Patient", name: [{ family: "Htun" }] },
  });
  const { id } = patient;
  await client.update({ resourceType: "Patient", id, body: { ...patient, gender: "male" } });
  await client.patch({
    resourceType: "Patient",
    id,
    jsonPatch: [{ op: "add", path: "/birthDate", value: "1990-01-02" }],
  });
  const history = await client.history({ resourceType: "Patient", id });
  const visit = {
    resourceType: "Encounter",
    status: "finished",
    class: { code: "AMB" },
    subject: { reference: "urn:uuid:0a7c1f3e-0000-4000-8000-000000000001" },
  };
  const transaction = await client.transaction({
    body: {
      resourceType: "Bundle",
      type: "transaction",
      entry: [
        { resource: visit, request: { method: "POST", url: "Encounter" } },
        {
          fullUrl: "urn:uuid:0a7c1f3e-0000-4000-8000-000000000001",
          resource: { resourceType: "Patient", name: [{ family: "Aye" }] },
          request: { method: "POST", url: "Patient" },
        },
      ],
    },
  });
  const other = transaction.entry[1].response.location.split("/")[1];
  const posted = await client.resourceSearch({
    resourceType: "Patient",
    searchParams: { name: "aye" },
    options: { postSearch: true },
  });
  const compartment = await client.compartmentSearch({
    resourceType: "Encounter",
    compartment: { resourceType: "Patient", id: other },
  });
  const first = await client.search({ resourceType: "Patient", searchParams: { _count: "1" } });
  const second = await client.nextPage({ bundle: first });
  const batch = await client.batch({
    body: {
      resourceType: "Bundle",
      type: "batch",
      entry: [
        { request: { method: "GET", url: `Patient/${id}` } },
        { request: { method: "GET", url: "Patient/none" } },
      ],
    },
  });
  const missing = await client
    .read({ resourceType: "Patient", id: "none" })
    .catch((error) => error.response.status);
  console.log(
    JSON.stringify({
      family: patient.name[0].family,
      versions: history.entry.length,
      posted: posted.total,
      compartment: compartment.total,
      pages: [first.entry.length, second.entry.length],
      transaction: transaction.type,
      batch: batch.entry.map((entry) => entry.response.status),
      missing,
      fhirVersion: capability.fhirVersion,
    }),
  );
}

main(...process.argv.slice(2)).catch((error) => {
  console.error(error);
  process.exit(1);
});
